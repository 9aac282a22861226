// Reads a node's responses on a stream into one of its tasks.

import { type ErrorCode, isSwarmError, unavailable } from "../../../../proto/base/errors.ts";
import type { StreamFrame } from "../../../../proto/gen/streams.ts";
import { daemonError } from "../../errors.ts";

/** Ends only after the node has reported success. */
export async function* nodeFrames(
  frames: AsyncIterable<StreamFrame>,
  signal: AbortSignal,
): AsyncGenerator<StreamFrame["frame"]> {
  try {
    for await (const { frame } of frames) {
      if (frame?.$case === "exit") return;
      if (frame?.$case === "error") throw daemonError(frame.value.code as ErrorCode, frame.value.message);
      yield frame;
    }
  } catch (error) {
    // Callers take Cancelled for Ctrl-C.
    if (signal.aborted || !isSwarmError(error, "Cancelled")) throw error;
  }
  throw unavailable("the connection to the task was lost");
}
