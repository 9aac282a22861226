// Decodes text files as editors save them: UTF-8 or UTF-16, with or without a byte order mark, with any line ending.

import { isUtf8 } from "node:buffer";

/** Converts UTF-16, detected by its byte order mark. Returns anything else unchanged. */
export function asUtf8(bytes: Buffer): Buffer {
  const encoding = { fffe: "utf-16le", feff: "utf-16be" }[bytes.toString("hex", 0, 2)];
  return encoding === undefined ? bytes : Buffer.from(new TextDecoder(encoding).decode(bytes));
}

export interface DecodedText {
  /** Without line endings. */
  readonly lines: readonly string[];
  /** Describes a line's encoding problem, as the predicate of a sentence. Callers may ignore it in comment lines. */
  readonly flawOf: (line: string) => string | undefined;
}

export function decodeTextFile(saved: Uint8Array): DecodedText {
  const bytes = asUtf8(Buffer.from(saved.buffer, saved.byteOffset, saved.length));
  const text = bytes.toString("utf8").replace(/^\uFEFF/, "");
  const isValidUtf8 = isUtf8(bytes);
  const lines = text.split(text.includes("\n") ? /\r{0,2}\n/ : "\r");
  if (lines.at(-1) === "") lines.pop();
  const flawOf = (line: string): string | undefined => {
    if (line.includes("\0")) return "contains a NUL byte, so the file may be UTF-16 or binary: save the file as UTF-8";
    if (isValidUtf8 || !line.includes("\uFFFD")) return undefined;
    return "is not UTF-8 but looks like Latin-1 (Windows-1252): save the file as UTF-8";
  };
  return { lines, flawOf };
}
