// The kinds of entries in a node's network table, and what identifies an entry among those of its kind.

import type { NetworkTableChange } from "../../gen/networks.ts";

export type Entry = NonNullable<NetworkTableChange["item"]>;
/** Only routers get these, and nodes neither store nor digest them. */
export type RoutingKind = "router" | "route" | "certificate";

export function isRoutingKind(kind: Entry["$case"]): kind is RoutingKind {
  return kind === "router" || kind === "route" || kind === "certificate";
}

export function entryId(entry: Entry): string {
  return entry.$case === "endpoint" ? entry.value.taskId : entry.value.id;
}
