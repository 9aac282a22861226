// Identifies an entry of a node's network table among those of its kind.

import type { NetworkTableChange } from "../../gen/networks.ts";

export type Entry = NonNullable<NetworkTableChange["item"]>;

export function entryId(entry: Entry): string {
  return entry.$case === "endpoint" ? entry.value.taskId : entry.value.id;
}
