// The status message of a task whose image is being pulled. Managers match it to tell a failed pull from a failed
// process.

import { printDecimalBytes } from "../../base/units.ts";
import type { TaskStatus } from "../../gen/objects.ts";
import { TaskState } from "./state.ts";

const PULLING = "pulling the image";

/** "pulling the image: 12.3MB of 60.1MB". The byte counts are omitted until data arrives. */
export function pullingMessage(bytes?: { readonly done: number; readonly total: number }): string {
  if (bytes === undefined || bytes.done === 0) return PULLING;
  return `${PULLING}: ${printDecimalBytes(bytes.done)} of ${printDecimalBytes(Math.max(bytes.done, bytes.total))}`;
}

type StateAndMessage = Pick<TaskStatus, "state" | "message">;

export function isPulling({ state, message }: StateAndMessage): boolean {
  return state === TaskState.PREPARING && message.startsWith(PULLING);
}

/** The pull has received data and has not failed since. */
export function isPullProgressing({ error, ...status }: StateAndMessage & Pick<TaskStatus, "error">): boolean {
  return isPulling(status) && error === "" && status.message !== PULLING;
}

/** The task was rejected during the pull, before it had a container. */
export function failedToPull({ state, message }: StateAndMessage): boolean {
  return state === TaskState.REJECTED && message.startsWith(PULLING);
}
