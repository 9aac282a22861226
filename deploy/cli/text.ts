// Validates user text from files and arguments as UTF-8. Other encodings would be silently garbled, so they are
// rejected with the location and the likely encoding.

import { existsSync, readFileSync } from "node:fs";
import { SwarmError, errorText } from "../../proto/base/errors.ts";
import { VALUES_MAX } from "../../proto/base/value-limit.ts";
import { readBounded } from "../client/small-files.ts";

const REPLACEMENT = "\uFFFD";
/** Without it, a replacement character that the user typed cannot be told from an invalid byte. */
const ARGUMENTS = "/proc/self/cmdline";

/**
 * Returns a file's lines without a byte-order mark or line endings. Throws InvalidArgument naming the flag and the
 * file.
 */
export function readLines(path: string, flag: string): readonly string[] {
  let bytes: Buffer;
  try {
    bytes = readBounded(path);
  } catch (error) {
    const why = errorText(error instanceof Error ? (error.cause ?? error) : error);
    throw new SwarmError("InvalidArgument", `cannot read ${flag} ${path}: ${why}`, { cause: error });
  }
  return linesOf(bytes, `${flag} ${path}`);
}

/** `name` identifies the text in errors. */
export function linesOf(bytes: Buffer, name: string): readonly string[] {
  if (isUtf16(bytes))
    throw new SwarmError("InvalidArgument", `${name}: line 1 is UTF-16, not UTF-8: save the file as UTF-8`);
  const text = bytes.toString("utf8").replace(/^\uFEFF/, "");
  const lines = text.split(text.includes("\n") ? /\r?\n/ : "\r", VALUES_MAX + 2);
  if (lines.length > VALUES_MAX + 1)
    throw new SwarmError("ResourceExhausted", `${name} is too long: the limit is ${VALUES_MAX} lines or values`);
  const strange =
    text.includes(REPLACEMENT) && !isUtf8(bytes) ? lines.findIndex((line) => line.includes(REPLACEMENT)) : -1;
  if (strange >= 0)
    throw new SwarmError(
      "InvalidArgument",
      `${name}: line ${strange + 1} is not UTF-8 but looks like Latin-1 (Windows-1252): save the file as UTF-8`,
    );
  const zero = text.includes("\0") ? lines.findIndex((line) => line.includes("\0")) : -1;
  if (zero >= 0) throw new SwarmError("InvalidArgument", `${name}: line ${zero + 1} has a zero byte: not a text file`);
  return lines;
}

/** Detects a byte-order mark, or the zero byte that is half of each Latin character. */
function isUtf16(bytes: Buffer): boolean {
  const [first, second] = bytes;
  if (first === undefined || second === undefined) return false;
  return (first === 0xff && second === 0xfe) || (first === 0xfe && second === 0xff) || (first === 0) !== (second === 0);
}

/**
 * Throws InvalidArgument if an argument of this process is not UTF-8, in which case Node has replaced characters in it.
 */
export function checkArgumentEncoding(words: readonly string[]): void {
  const strange = words.find((word) => word.includes(REPLACEMENT));
  if (strange === undefined || (existsSync(ARGUMENTS) && isUtf8(readFileSync(ARGUMENTS)))) return;
  throw new SwarmError(
    "InvalidArgument",
    `${JSON.stringify(strange)} is not UTF-8: type it in a terminal whose character encoding is UTF-8`,
  );
}

function isUtf8(bytes: Buffer): boolean {
  try {
    new TextDecoder("utf8", { fatal: true }).decode(bytes);
    return true;
  } catch (error) {
    if (error instanceof TypeError) return false;
    throw error;
  }
}
