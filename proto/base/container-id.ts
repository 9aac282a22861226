// Derives a container's ID from its task's ID. The node can then find the container without a record, and other nodes
// can resolve the short ID on their own.

import { createHash } from "node:crypto";

/** 64 hex digits. */
export function containerIdOf(taskId: string): string {
  return createHash("sha256").update(`tsswarm task ${taskId}`).digest("hex");
}
