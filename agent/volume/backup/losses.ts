// Counts a volume's files for a backup, and warns about what the installed restic would not bring back.

import { isUtf8 } from "node:buffer";
import type { BigIntStats } from "node:fs";
import { readlink } from "node:fs/promises";
import { xattrsAt } from "../../../native/index.ts";
import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { type Contents, countContents } from "./contents.ts";

const NAME_CHARS_MAX = 100;
/** Smaller holes are common, and cost a restore little. */
const HOLE_BYTES_MIN = 2n ** 30n;

interface Loss {
  /** The first minor version of restic 0 without it. */
  readonly fixedIn?: number;
  readonly text: string;
  readonly affects: (path: Buffer, stat: BigIntStats) => Promise<boolean> | boolean;
}

const LOSSES: readonly Loss[] = [
  {
    fixedIn: 16,
    text: "symbolic links whose target is not UTF-8 will be broken after a restore",
    affects: async (path, stat) => stat.isSymbolicLink() && !isUtf8(await readlink(path, "buffer")),
  },
  {
    fixedIn: 16,
    text: "the extended attributes of symbolic links are not stored",
    affects: (path, stat) => stat.isSymbolicLink() && xattrsAt(path.toString("latin1")).size > 0,
  },
  {
    fixedIn: 15,
    text: "a restore will need free space for the full length of sparse files",
    affects: (_, { blocks, size }) => size - blocks * 512n >= HOLE_BYTES_MIN,
  },
  {
    text: "hard links to symbolic links, pipes and devices will be separate files after a restore",
    affects: (_, stat) => stat.nlink > 1n && !stat.isFile() && !stat.isDirectory() && !stat.isSocket(),
  },
];

export async function survey(
  dir: string,
  resticMinor: number,
  signal: AbortSignal,
): Promise<Contents & { readonly warnings: readonly WarningText[] }> {
  const unseen = new Set(LOSSES.filter(({ fixedIn }) => fixedIn === undefined || resticMinor < fixedIn));
  const warnings: WarningText[] = [];
  const contents = await countContents(dir, signal, async (path, stat) => {
    for (const loss of unseen) {
      if (!(await loss.affects(path, stat))) continue;
      unseen.delete(loss);
      const name = sanitizeLine(
        path
          .toString()
          .slice(dir.length + 1)
          .slice(-NAME_CHARS_MAX),
      );
      const fix = loss.fixedIn === undefined ? "" : `: install restic 0.${loss.fixedIn} or later`;
      warnings.push(asWarning("backup-lacks-metadata", `${loss.text}, such as "${name}"${fix}`));
    }
  });
  return { ...contents, warnings };
}
