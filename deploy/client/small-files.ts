// Reads a file or stdin completely, up to a size limit, and splits it into lines of UTF-8. The file may be a pipe.

import { isUtf8 } from "node:buffer";
import { closeSync, openSync, readSync } from "node:fs";
import { SwarmError, errorText, exhausted, invalid } from "../../proto/base/errors.ts";
import { SMALL_FILE_BYTES_MAX as BYTES_MAX } from "../../proto/base/small-file.ts";
import { printBytes } from "../../proto/base/units.ts";
import { VALUES_MAX } from "../../proto/base/value-limit.ts";

export const REPLACEMENT = "\uFFFD";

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
  if (isUtf16(bytes)) throw invalid(`${name}: line 1 is UTF-16, not UTF-8: save the file as UTF-8`);
  const text = bytes.toString("utf8").replace(/^\uFEFF/, "");
  const lines = text.split(text.includes("\n") ? /\r?\n/ : "\r", VALUES_MAX + 2);
  if (lines.length > VALUES_MAX + 1) throw exhausted(`${name} is too long: the limit is ${VALUES_MAX} lines or values`);
  const strange =
    text.includes(REPLACEMENT) && !isUtf8(bytes) ? lines.findIndex((line) => line.includes(REPLACEMENT)) : -1;
  if (strange >= 0)
    throw invalid(
      `${name}: line ${strange + 1} is not UTF-8 but looks like Latin-1 (Windows-1252): save the file as UTF-8`,
    );
  const zero = text.includes("\0") ? lines.findIndex((line) => line.includes("\0")) : -1;
  if (zero >= 0) throw invalid(`${name}: line ${zero + 1} has a zero byte: not a text file`);
  return lines;
}

/** Detects a byte-order mark, or the zero byte that is half of each Latin character. */
function isUtf16(bytes: Buffer): boolean {
  const [first, second] = bytes;
  if (first === undefined || second === undefined) return false;
  return (first === 0xff && second === 0xfe) || (first === 0xfe && second === 0xff) || (first === 0) !== (second === 0);
}
