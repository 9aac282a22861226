// Copies a container's output to the CLI's streams. It is raw with a TTY, and otherwise multiplexed in stdout and
// stderr frames.

import { STDOUT, unframed } from "../../client/api/output-frames.ts";
import { type Context, writeAll } from "../context.ts";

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
