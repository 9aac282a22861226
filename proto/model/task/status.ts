// Writes and reads the reason in a task's status. A status has two texts and one reason: that of its message if it has
// one, and otherwise that of its error. Change the texts only with these functions, so that no stale reason remains.

import { type Reason, type ReasonCode, because, isReason } from "../../base/reason.ts";
import { printDecimalBytes } from "../../base/units.ts";
import type { TaskStatus } from "../../gen/objects.ts";
import { type Note, quoted } from "../note.ts";
import { HIDDEN } from "../users/hidden.ts";
import { TaskState, isFailed } from "./state.ts";

export type Progress = Pick<TaskStatus, "message" | "why">;
export type ReportProgress = (progress: Progress) => void;

const MESSAGE_REASONS: readonly ReasonCode[] = [
  "pulling",
  "pull-progress",
  "host-shutdown",
  "network-lost",
  "volume-refilled",
  "ended-since-backup",
];

/**
 * From the start of the stop onward. The final state is SHUTDOWN whatever the exit code, so managers
 * count it neither as a completed job nor as a failed update.
 */
export const HOST_SHUTDOWN: Progress = { message: "node shutdown", why: because("host-shutdown") };
/** The error for a container that vanished without an exit record, as all do when their node loses power. */
export const LOST_CONTAINER = "container was lost (the node may have rebooted)";
export const UNHEALTHY_CONTAINER = "task: unhealthy container: ";

/** "pulling the image: 12.3MB of 60.1MB". The byte counts are omitted until data arrives. */
export function pullProgress(bytes?: { readonly done: number; readonly total: number }): Progress {
  if (bytes === undefined || bytes.done === 0) return { message: "pulling the image", why: because("pulling") };
  const counts = `${printDecimalBytes(bytes.done)} of ${printDecimalBytes(Math.max(bytes.done, bytes.total))}`;
  return { message: `pulling the image: ${counts}`, why: because("pull-progress") };
}

export function withTaskMessage(status: TaskStatus, { message, why }: Progress): TaskStatus {
  return { ...status, message, why: why ?? (isReason(status.why, ...MESSAGE_REASONS) ? undefined : status.why) };
}

export function withTaskError(status: TaskStatus, error: string, why: Reason = because("other")): TaskStatus {
  return { ...status, error, why: progressOfTask(status).why ?? (error === "" ? undefined : why) };
}

export function progressOfTask(status: TaskStatus): Progress {
  return { message: status.message, why: hasTaskReason(status, ...MESSAGE_REASONS) ? status.why : undefined };
}

/** Viewers see only the errors that are known to quote nothing. */
export function errorOfTask({ error, why }: TaskStatus): Note {
  if (error === "" || isReason(why, "exited", "closed-ports", "no-suitable-node")) return { text: error, shown: error };
  if (isReason(why, "container-lost")) return { text: error, shown: LOST_CONTAINER };
  return isReason(why, "unhealthy") ? { text: error, shown: UNHEALTHY_CONTAINER + HIDDEN } : quoted(error);
}

export function hasTaskReason(status: TaskStatus, ...codes: readonly ReasonCode[]): boolean {
  return isReason(status.why, ...codes);
}

/** The task has failed its health check before it was ever healthy, and its node is giving it more time. */
export function isSlowToStart(status: TaskStatus): boolean {
  return status.state === TaskState.STARTING && hasTaskReason(status, "unhealthy");
}

export function isPulling(status: TaskStatus): boolean {
  return status.state === TaskState.PREPARING && hasTaskReason(status, "pulling", "pull-progress");
}

/** The pull has received data and has not failed since. */
export function isPullProgressing(status: TaskStatus): boolean {
  return status.state === TaskState.PREPARING && status.error === "" && hasTaskReason(status, "pull-progress");
}

/** The task was rejected during the pull, before it had a container. */
export function failedToPull(status: TaskStatus): boolean {
  return status.state === TaskState.REJECTED && hasTaskReason(status, "pulling", "pull-progress");
}

export function isStoppedByHost(status: TaskStatus): boolean {
  return status.state === TaskState.SHUTDOWN && hasTaskReason(status, "host-shutdown");
}

/** The node stopped a task that had not failed, so it is replaced regardless of its restart policy. */
export function isStoppedByNode(status: TaskStatus): boolean {
  return (
    status.state === TaskState.SHUTDOWN && hasTaskReason(status, "host-shutdown", "network-lost", "volume-refilled")
  );
}

export function isContainerLost(status: TaskStatus): boolean {
  return isFailed(status.state) && hasTaskReason(status, "container-lost");
}
