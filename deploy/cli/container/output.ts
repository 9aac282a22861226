// Copies a container's output to the CLI's streams. It is raw with a TTY, and otherwise multiplexed in stdout and
// stderr frames.

import { unavailable } from "../../../proto/base/errors.ts";
import { END_STREAM } from "../../docker/json/end-frame.ts";
import { type Context, writeAll } from "../context.ts";

const HEADER_BYTES = 8;
const STDOUT = 1;

export async function showOutput(
  context: Pick<Context, "stdout" | "stderr">,
  pieces: AsyncIterable<Buffer>,
  { marksEnd = false, tty }: { readonly tty: boolean; readonly marksEnd?: boolean },
): Promise<void> {
  if (tty) for await (const piece of pieces) await writeAll(context.stdout, piece);
  else
    for await (const [stream, data] of unframed(pieces, { marksEnd }))
      await writeAll(stream === STDOUT ? context.stdout : context.stderr, data);
}

/** Yields partial frames without waiting for the rest. */
async function* unframed(
  pieces: AsyncIterable<Buffer>,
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
