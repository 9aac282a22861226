// Lets the main thread stop blocking work in the Worker of a build. Ending the thread instead could hit it inside a native call.

import { SwarmError } from "../../../proto/base/errors.ts";

let flag: Int32Array = new Int32Array(1);

/** `shared` is set to 1 to stop. */
export function stopBy(shared: Int32Array): void {
  flag = shared;
}

/** For every loop whose length the input decides. */
export function throwIfStopped(): void {
  if (Atomics.load(flag, 0) !== 0) throw new SwarmError("Cancelled", "context canceled");
}
