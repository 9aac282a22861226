// The ID of a task's container. It follows from the task's ID, so its node finds the container again without a record, and other nodes
// resolve the short ID without being told it.

import { createHash } from "node:crypto";

/** 64 hex digits. */
export function containerIdOf(taskId: string): string {
  return createHash("sha256").update(`tsswarm task ${taskId}`).digest("hex");
}
