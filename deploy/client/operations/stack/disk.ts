// Reads a stack's files from disk, up to a size limit. Each file is read only once, because it may be a pipe. Text is
// UTF-8, or UTF-16 with a byte order mark, which PowerShell writes and Docker accepts.

import { existsSync, statSync } from "node:fs";
import { asUtf8 } from "../../../../proto/base/text-file.ts";
import type { Files } from "../../../docker/compose/read-context.ts";
import { linesOf, readBounded } from "../../small-files.ts";

export function diskFiles(stdin?: Uint8Array): Files {
  const known = new Map<string, Buffer | undefined>([["-", stdin && Buffer.from(stdin)]]);
  const bytes = (path: string): Buffer => {
    const content = known.get(path) ?? readBounded(path);
    known.set(path, content);
    return content;
  };
  const isRegular = (path: string): boolean => existsSync(path) && statSync(path).isFile();
  return { bytes, isRegular, text: (path) => linesOf(asUtf8(bytes(path)), path === "-" ? "stdin" : path).join("\n") };
}
