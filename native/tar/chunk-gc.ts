// Triggers a minor garbage collection (1 to 2 ms) at a fixed interval of streamed bytes. Stream chunks live outside the
// V8 heap and count only as their small wrapper objects, so a fast download would otherwise accumulate 100 MB of dead
// chunks between collections.

import { collectGarbage } from "../gc.ts";

const EVERY_BYTES = 2 * 1024 * 1024;

let passed = 0;

/** Call this for every chunk that is streamed. */
export function collectChunks(bytes: number): void {
  passed += bytes;
  if (passed < EVERY_BYTES) return;
  passed = 0;
  collectGarbage({ type: "minor" });
}
