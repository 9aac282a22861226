// Validates user text from files and arguments as UTF-8. Other encodings would be silently garbled, so they are
// rejected with the location and the likely encoding.

import { isUtf8 } from "node:buffer";
import { existsSync, readFileSync } from "node:fs";
import { SwarmError, errorText, invalid } from "../../proto/base/errors.ts";
import { REPLACEMENT, linesOf, readBounded } from "../client/small-files.ts";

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

/**
 * Throws InvalidArgument if an argument of this process is not UTF-8, in which case Node has replaced characters in it.
 */
export function checkArgumentEncoding(words: readonly string[]): void {
  const strange = words.find((word) => word.includes(REPLACEMENT));
  if (strange === undefined || (existsSync(ARGUMENTS) && isUtf8(readFileSync(ARGUMENTS)))) return;
  throw invalid(`${JSON.stringify(strange)} is not UTF-8: type it in a terminal whose character encoding is UTF-8`);
}
