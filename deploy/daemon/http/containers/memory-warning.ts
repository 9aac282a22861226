// Warns a client that sets a memory limit on a node that cannot enforce it.

import type { AgentComponents } from "../../../../agent/index.ts";
import type { Fields } from "../../../docker/json/fields.ts";

/** `host` is the HostConfig of a new container, or the body of an update. */
export function memoryWarnings(host: Fields, { memoryWarning }: Pick<AgentComponents, "memoryWarning">): string[] {
  const isLimited = ["Memory", "MemoryReservation"].some((key) => host.integer(key) > 0);
  return isLimited && memoryWarning !== undefined ? [memoryWarning] : [];
}
