// Reads the frames in which Docker's API multiplexes a container's stdout and stderr.

import { unavailable } from "../../../proto/base/errors.ts";
import { END_STREAM } from "../../docker/json/end-frame.ts";

const HEADER_BYTES = 8;
export const STDOUT = 1;

/** Yields partial frames without waiting for the rest. */
export async function* unframed(
  pieces: AsyncIterable<Buffer> | Iterable<Buffer>,
  { marksEnd }: { readonly marksEnd: boolean },
): AsyncGenerator<readonly [stream: number, data: Buffer]> {
  let rest: Buffer = Buffer.alloc(0);
  let [stream, missing] = [STDOUT, 0];
  for await (const piece of pieces) {
    rest = rest.length === 0 ? piece : Buffer.concat([rest, piece]);
    while (rest.length >= (missing > 0 ? 1 : HEADER_BYTES)) {
      if (missing === 0)
        [stream, missing, rest] = [rest.readUInt8(0), rest.readUInt32BE(4), rest.subarray(HEADER_BYTES)];
      const data = rest.subarray(0, missing);
      [missing, rest] = [missing - data.length, rest.subarray(data.length)];
      if (data.length > 0) yield [stream, data];
    }
  }
  if (missing > 0 || rest.length > 0 || (marksEnd && stream !== END_STREAM))
    throw unavailable("the connection to the daemon was lost in the middle of the output");
}
