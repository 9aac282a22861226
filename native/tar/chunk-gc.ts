// Triggers a minor garbage collection (1 to 2 ms) at a fixed interval of streamed bytes. Stream chunks live outside the
// V8 heap and count only as their small wrapper objects, so a fast download would otherwise accumulate 100 MB of dead
// chunks between collections.

import { setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";

const EVERY_BYTES = 2 * 1024 * 1024;

type Collect = (options: { readonly type: "minor" }) => void;

let collect: Collect | undefined;
let passed = 0;

/** Call this for every chunk that is streamed. */
export function collectChunks(bytes: number): void {
  passed += bytes;
  if (passed < EVERY_BYTES) return;
  passed = 0;
  collect ??= exposeGc();
  collect({ type: "minor" });
}

function exposeGc(): Collect {
  setFlagsFromString("--expose-gc");
  const found = runInNewContext("gc") as Collect;
  setFlagsFromString("--no-expose-gc");
  return found;
}
