// Lets the main thread cancel blocking work in a build's Worker. Terminating the thread instead could interrupt a
// native call.

import { SwarmError } from "../../../proto/base/errors.ts";

let flag: Int32Array = new Int32Array(1);

/** The main thread sets `shared` to 1 to cancel. */
export function setStopFlag(shared: Int32Array): void {
  flag = shared;
}

/** Call this in every loop whose length depends on the input. */
export function throwIfStopped(): void {
  if (Atomics.load(flag, 0) !== 0) throw new SwarmError("Cancelled", "context canceled");
}
