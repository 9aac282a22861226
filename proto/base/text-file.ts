// Decodes text files as editors save them: UTF-8, or UTF-16 with a byte order mark, with any line ending.

import { isUtf8 } from "node:buffer";
import { invalid } from "./errors.ts";
import { loadEncoding } from "./on-demand.cjs";

/** What a decoder puts in place of bytes that it cannot decode. */
export const REPLACEMENT = "\uFFFD";

/**
 * The WHATWG "decode" algorithm. It replaces undecodable bytes, so use it directly only for a format such as PEM, which
 * rejects the replacement everywhere except in comments.
 */
export function decodeLeniently(bytes: Uint8Array): string {
  return loadEncoding().legacyHookDecode(bytes);
}

export interface DecodedText {
  readonly text: string;
  /** Describes a line's encoding problem, as the predicate of a sentence. Callers may ignore it in comment lines. */
  readonly flawOf: (line: string) => string | undefined;
}

export function decodeWithFlaws(bytes: Uint8Array): DecodedText {
  const isValidUtf8 = isUtf8(bytes);
  const flawOf = (line: string): string | undefined => {
    if (line.includes("\0"))
      return "has a NUL byte, as in a binary file or UTF-16 without a byte order mark: save the file as UTF-8";
    if (isValidUtf8 || !line.includes(REPLACEMENT)) return undefined;
    return "is not UTF-8: save the file as UTF-8, not in a code page such as Latin-1";
  };
  return { text: decodeLeniently(bytes), flawOf };
}

/** Throws InvalidArgument with the first line that is not text. The error starts with `name`, if there is one. */
export function decodeText(bytes: Uint8Array, name?: string): string {
  const { flawOf, text } = decodeWithFlaws(bytes);
  if (flawOf(text) === undefined) return text;
  const lines = splitLines(text);
  const at = lines.findIndex((line) => flawOf(line) !== undefined);
  throw invalid(`${name === undefined ? "" : `${name}: `}line ${at + 1} ${flawOf(lines[at] ?? "")}`);
}

/** Drops the line endings. A text that ends with one has an empty last line. */
export function splitLines(text: string, countMax?: number): string[] {
  return text.split(text.includes("\n") ? /\r{0,2}\n/ : "\r", countMax);
}
