// Text files as editors save them: with or without a byte-order mark, in UTF-8 or UTF-16, with any kind of line end.

import { isUtf8 } from "node:buffer";

/** UTF-16 is known by its mark; all else stays as it is. */
export function asUtf8(bytes: Buffer): Buffer {
  const encoding = { fffe: "utf-16le", feff: "utf-16be" }[bytes.toString("hex", 0, 2)];
  return encoding === undefined ? bytes : Buffer.from(new TextDecoder(encoding).decode(bytes));
}

export interface SavedText {
  /** Without their ends. */
  readonly lines: readonly string[];
  /** Why one of them is not what its author wrote, as the end of a sentence. In a comment that need not matter. */
  readonly flawOf: (line: string) => string | undefined;
}

export function savedText(saved: Uint8Array): SavedText {
  const bytes = asUtf8(Buffer.from(saved.buffer, saved.byteOffset, saved.length));
  const text = bytes.toString("utf8").replace(/^\uFEFF/, "");
  const isSound = isUtf8(bytes);
  const lines = text.split(text.includes("\n") ? /\r{0,2}\n/ : "\r");
  if (lines.at(-1) === "") lines.pop();
  const flawOf = (line: string): string | undefined => {
    if (line.includes("\0")) return "has a zero byte, as UTF-16 or a binary file has: save the file as UTF-8";
    if (isSound || !line.includes("\uFFFD")) return undefined;
    return "is not UTF-8 but looks like Latin-1 (Windows-1252): save the file as UTF-8";
  };
  return { lines, flawOf };
}
