// The error for a container that vanished without an exit record, as all do when their node loses power.

import type { TaskStatus } from "../../gen/objects.ts";
import { isFailed } from "./state.ts";

export const LOST_CONTAINER = "container was lost (the node may have rebooted)";
/** The same error from agents before 0.3.0. */
const LEGACY_LOST_CONTAINER = "the container was lost: its shim is gone and left no exit record";

export function isContainerLost({ error, state }: TaskStatus): boolean {
  return isFailed(state) && (error === LOST_CONTAINER || error === LEGACY_LOST_CONTAINER);
}
