// Runs V8's garbage collector in the calling thread.

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

let collect: NodeJS.GCFunction | undefined = globalThis.gc;

export function collectGarbage(options: NodeJS.GCOptions): void {
  collect ??= exposeGc();
  collect(options);
}

/** The flag stays set, because all threads share it and another one may be between these two steps. */
function exposeGc(): NodeJS.GCFunction {
  setFlagsFromString("--expose-gc");
  return runInNewContext("gc") as NodeJS.GCFunction;
}
