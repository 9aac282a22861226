// Measures the size of a directory.

import type { Stats } from "node:fs";
import { lstat, opendir } from "node:fs/promises";
import { join } from "node:path";
import { errnoOf } from "../../proto/base/errors.ts";

/**
 * The total size of the files under `path`. Files that disappear during the scan, or whose path is too long, are not
 * counted, and neither is the path `without`.
 */
export async function directoryBytes(
  path: string,
  signal: AbortSignal,
  without?: string,
  bytesOf: (file: Stats) => number = ({ size }) => size,
): Promise<number> {
  let bytes = 0;
  const dirs = [path];
  for (let dir = dirs.pop(); dir !== undefined; dir = dirs.pop()) {
    signal.throwIfAborted();
    try {
      for await (const entry of await opendir(dir)) {
        const inner = join(dir, entry.name);
        if (inner === without) continue;
        if (entry.isDirectory()) dirs.push(inner);
        else if (entry.isFile()) bytes += bytesOf(await lstat(inner));
      }
    } catch (error) {
      const code = errnoOf(error) ?? "";
      if (!["ENOENT", "ENOTDIR", "ENAMETOOLONG"].includes(code)) throw error;
    }
  }
  return bytes;
}
