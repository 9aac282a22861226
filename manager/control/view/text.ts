// What viewers see of error messages, which can quote commands, options and the output of containers. The reason beside
// a message says what is safe to show, and anything else is hidden.

import type { TaskStatus } from "../../../proto/gen/objects.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { isPulling, failedToPull } from "../../../proto/model/task/status.ts";
import { HIDDEN } from "../../../proto/model/users/hidden.ts";
import { type Note, noteOf } from "../../../proto/model/note.ts";
import type { Reason } from "../../../proto/base/reason.ts";

/** Fields that are not listed here may quote what the text hides. */
export function reasonMask({ code, fields }: Reason): Reason {
  return { code, fields: Object.fromEntries(Object.entries(fields).filter(([name]) => name === "shown")) };
}

/** Keeps the errors of a task without a node. The scheduler and the allocator write them, from names and numbers. */
export function taskError({ shown, text }: Note, status: TaskStatus | undefined): string {
  if (status !== undefined && status.state < TaskState.ASSIGNED) return text;
  return shown === HIDDEN ? `${failureOf(status)}: ${HIDDEN}` : shown;
}

function failureOf(status: TaskStatus | undefined): string {
  if (status !== undefined && (isPulling(status) || failedToPull(status))) return "failed to pull the image";
  if (status?.state === TaskState.REJECTED) return "failed to prepare the container";
  return status?.state === TaskState.FAILED ? "failed to run the container" : "error";
}

/** For the message or reason of an update, a deployment or one of its steps. */
export function progressText(text: string, { why }: { readonly why?: Reason | undefined }): string {
  return noteOf(text, why).shown;
}
