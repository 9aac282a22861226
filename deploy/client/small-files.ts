// Reads a file or stdin completely, up to a size limit, and splits it into lines. The file may be a pipe.

import { closeSync, openSync, readSync } from "node:fs";
import { SwarmError, errorText, exhausted } from "../../proto/base/errors.ts";
import { SMALL_FILE_BYTES_MAX as BYTES_MAX } from "../../proto/base/small-file.ts";
import { printBytes } from "../../proto/base/units.ts";
import { VALUES_MAX } from "../../proto/base/value-limit.ts";
import { decodeText, splitLines } from "../../proto/base/text-file.ts";

export function readBounded(path: string): Buffer {
  return bounded(path, readStart(path));
}

export async function readInput(stdin: AsyncIterable<Buffer>): Promise<Buffer> {
  const pieces: Buffer[] = [];
  let length = 0;
  for await (const piece of stdin) {
    pieces.push(piece);
    length += piece.length;
    if (length > BYTES_MAX) break;
  }
  return bounded("stdin", Buffer.concat(pieces));
}

function bounded(name: string, content: Buffer): Buffer {
  if (content.length <= BYTES_MAX) return content;
  throw exhausted(`${name} is larger than ${printBytes(BYTES_MAX)}`);
}

/** Reads at most one byte more than the limit. */
function readStart(path: string): Buffer {
  let descriptor: number | undefined;
  try {
    descriptor = openSync(path, "r");
    const room = Buffer.allocUnsafe(BYTES_MAX + 1);
    let length = 0;
    for (let read = 1; read > 0; length += read) read = readSync(descriptor, room, { offset: length });
    return Buffer.from(room.subarray(0, length));
  } catch (error) {
    const [, code, reason = errorText(error)] = /^(E\w+): ([^,]+)/.exec(errorText(error)) ?? [];
    throw new SwarmError(code === "ENOENT" ? "NotFound" : "InvalidArgument", `open ${path}: ${reason}`, {
      cause: error,
    });
  } finally {
    if (descriptor !== undefined) closeSync(descriptor);
  }
}

/** `name` identifies the text in errors. */
export function linesOf(bytes: Buffer, name: string): readonly string[] {
  const lines = splitLines(decodeText(bytes, name), VALUES_MAX + 2);
  if (lines.length > VALUES_MAX + 1) throw exhausted(`${name} is too long: the limit is ${VALUES_MAX} lines or values`);
  return lines;
}
