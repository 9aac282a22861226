// Identifies an entry of a node's network table among those of its kind.

import type { NetworkTableChange } from "../../gen/networks.ts";

export function entryId(entry: NonNullable<NetworkTableChange["item"]>): string {
  return entry.$case === "endpoint" ? entry.value.taskId : entry.value.id;
}
