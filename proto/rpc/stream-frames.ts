// Converts bytes to and from the frames of a brokered stream.

import { inChunks } from "../base/bytes.ts";
import { SwarmError } from "../base/errors.ts";
import type { StreamFrame } from "../gen/streams.ts";

/** Limit on the data in one frame. */
export const FRAME_BYTES_MAX = 65_536;

export async function* toFrames(
  $case: "stdin" | "stdout",
  pieces: AsyncIterable<Uint8Array>,
): AsyncGenerator<StreamFrame> {
  for await (const piece of pieces) {
    for (const chunk of inChunks(piece, FRAME_BYTES_MAX)) yield { frame: { $case, value: chunk } };
  }
}

/** Throws unless the client marks the end of its input. */
export async function* inputBytes(frames: AsyncIterable<StreamFrame>): AsyncGenerator<Uint8Array> {
  for await (const { frame } of frames) {
    if (frame?.$case === "stdinClosed") return;
    if (frame?.$case === "stdin") yield frame.value;
  }
  throw new SwarmError("Cancelled", "the client disconnected");
}
