// The files that a stack is read from. Each is read once, for it may be a pipe, and up to a bound. Texts are UTF-8, or UTF-16 with
// its mark, as PowerShell writes and Docker takes them.

import { asUtf8 } from "../../../proto/base/saved-text.ts";
import type { Files } from "../../compose/reading.ts";
import { readBounded } from "../small-files.ts";
import { linesOf } from "../text.ts";

export function diskFiles(stdin?: Buffer): Files {
  const known = new Map<string, Buffer | undefined>([["-", stdin]]);
  const bytes = (path: string): Buffer => {
    const content = known.get(path) ?? readBounded(path);
    known.set(path, content);
    return content;
  };
  return { bytes, text: (path) => linesOf(asUtf8(bytes(path)), path === "-" ? "stdin" : path).join("\n") };
}
