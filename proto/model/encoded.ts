// Encodes messages with one reused writer, because growing a new writer's buffer costs more than the encoding.

import type { StoreChanges } from "../gen/control.ts";

type Writer = ReturnType<typeof StoreChanges.encode>;

/** A writer's buffer never shrinks, so it is released after a larger message. */
const RETAINED_BYTES_MAX = 262_144;

let idle: Writer | undefined;

export function encoded<T>(type: { encode(message: T, writer?: Writer): Writer }, message: NoInfer<T>): Uint8Array {
  const reused = idle;
  // A writer that throws holds part of a message, so it is not reused.
  idle = undefined;
  const writer = type.encode(message, reused);
  const bytes = writer.finish();
  if (bytes.length <= RETAINED_BYTES_MAX) idle = writer;
  return bytes;
}
