// The files that a stack is read from. Each is read once, for it may be a pipe, and up to a bound. Texts are UTF-8, or UTF-16 with
// its mark, as PowerShell writes and Docker takes them.

import { closeSync, openSync, readSync } from "node:fs";
import type { Readable } from "node:stream";
import { SwarmError, errorText } from "../../../proto/base/errors.ts";
import { asUtf8 } from "../../../proto/base/saved-text.ts";
import { printBytes } from "../../../proto/base/units.ts";
import type { Files } from "../../compose/reading.ts";
import { linesOf } from "../text.ts";

const BYTES_MAX = 4 * 1_048_576;

export function diskFiles(stdin?: Buffer): Files {
  const known = new Map<string, Buffer | undefined>([["-", stdin]]);
  const bytes = (path: string): Buffer => {
    const content = known.get(path) ?? bounded(path, readStart(path));
    known.set(path, content);
    return content;
  };
  return { bytes, text: (path) => linesOf(asUtf8(bytes(path)), path === "-" ? "stdin" : path).join("\n") };
}

export async function readInput(stdin: Readable): Promise<Buffer> {
  const pieces: Buffer[] = [];
  let length = 0;
  for await (const piece of stdin as AsyncIterable<Buffer>) {
    pieces.push(piece);
    length += piece.length;
    if (length > BYTES_MAX) break;
  }
  return bounded("stdin", Buffer.concat(pieces));
}

function bounded(name: string, content: Buffer): Buffer {
  if (content.length <= BYTES_MAX) return content;
  throw new SwarmError("ResourceExhausted", `${name} is larger than ${printBytes(BYTES_MAX)}`);
}

/** One byte more than may be, at most. */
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
