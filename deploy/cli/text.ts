// Reads text from the files that flags name, and rejects arguments that are not UTF-8.

import { SwarmError, errorText, invalid } from "../../proto/base/errors.ts";
import { linesOf, readBounded } from "../client/small-files.ts";
import { REPLACEMENT } from "../../proto/base/text-file.ts";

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

/** Node has already replaced the bytes of an argument that are not UTF-8. Throws InvalidArgument. */
export function checkArgumentEncoding(words: readonly string[]): void {
  const strange = words.find((word) => word.includes(REPLACEMENT));
  if (strange === undefined) return;
  throw invalid(`${JSON.stringify(strange)} is not UTF-8: type it in a terminal whose character encoding is UTF-8`);
}
