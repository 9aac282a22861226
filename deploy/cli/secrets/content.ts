// Reads sensitive content unmodified from a file or stdin, up to a size limit.

import { createReadStream } from "node:fs";
import { addAbortSignal } from "node:stream";
import { type SwarmError, errorText, invalid } from "../../../proto/base/errors.ts";
import type { Context } from "../context.ts";
import { keepOutOfCoreFiles } from "../core-files.ts";

/**
 * Reads stdin for "-", or for no path if stdin is not a terminal. Throws InvalidArgument, including for empty or
 * oversized content.
 */
export async function readContent(
  { signal, stdin }: Context,
  path: string | undefined,
  { bytesMax, what }: { readonly what: string; readonly bytesMax: number },
): Promise<Buffer> {
  if (path === undefined && stdin.isTTY === true)
    throw invalid(`specify the file that contains the ${what}, or - to read it from STDIN`);
  keepOutOfCoreFiles();
  const isStdin = path === undefined || path === "-";
  const failure = (why: string): SwarmError => invalid(`error reading from ${isStdin ? "STDIN" : path}: ${why}`);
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
  if (sizeBytes > bytesMax) throw failure(`a ${what} must not exceed ${bytesMax / 1024} KiB`);
  return Buffer.concat(pieces);
}
