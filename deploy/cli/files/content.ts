// Reads something secret from a file or from standard input, byte for byte and up to a bound.

import { createReadStream } from "node:fs";
import { addAbortSignal } from "node:stream";
import { SwarmError, errorText } from "../../../proto/base/errors.ts";
import type { Context } from "../context.ts";
import { keepOutOfCoreFiles } from "../core-files.ts";

/** "-" is standard input; so is no path, unless that is a terminal. Throws InvalidArgument, also for nothing and for too much. */
export async function readContent(
  { signal, stdin }: Context,
  path: string | undefined,
  { bytesMax, what }: { readonly what: string; readonly bytesMax: number },
): Promise<Buffer> {
  if (path === undefined && stdin.isTTY === true)
    throw new SwarmError("InvalidArgument", `name the file that holds the ${what}, or - to read it from STDIN`);
  keepOutOfCoreFiles();
  const isStdin = path === undefined || path === "-";
  const failure = (why: string): SwarmError =>
    new SwarmError("InvalidArgument", `error reading from ${isStdin ? "STDIN" : path}: ${why}`);
  const pieces: Buffer[] = [];
  let sizeBytes = 0;
  try {
    for await (const piece of addAbortSignal(
      signal,
      isStdin ? stdin : createReadStream(path),
    ) as AsyncIterable<Buffer>) {
      pieces.push(piece);
      sizeBytes += piece.length;
      if (sizeBytes > bytesMax) break;
    }
  } catch (error) {
    signal.throwIfAborted();
    throw failure(errorText(error));
  }
  if (sizeBytes === 0) throw failure("data is empty");
  if (sizeBytes > bytesMax) throw failure(`a ${what} may have ${bytesMax / 1024} KiB at most`);
  return Buffer.concat(pieces);
}
