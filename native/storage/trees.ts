// Creates, clones and removes complete root file systems: as subvolumes for the btrfs storage driver, and as copies
// for vfs. The work runs in a helper process (native/volume/tree.h).

import { chmod, mkdir, stat } from "node:fs/promises";
import { basename, dirname } from "node:path";
import type { Clock } from "../../proto/base/clock.ts";
import { SwarmError, hasErrno, isSwarmError } from "../../proto/base/errors.ts";
import { VolumeTool } from "../volume.ts";
import type { Trees } from "./driver.ts";

const NEVER = new AbortController().signal;
/** The inode number of every subvolume's root. */
export const SUBVOLUME_INODE = 256;

/** A call that fails or is aborted leaves nothing behind. A crash can leave a partial copy, and nothing is synced. */
export function openTrees(kind: "btrfs" | "vfs", clock: Clock): Trees {
  const tool = new VolumeTool({ clock });
  const run = async (args: readonly [string, ...string[]], signal = NEVER): Promise<void> => {
    await tool.run(args, signal).catch((error: unknown) => {
      if (!isSwarmError(error) || !hasErrno(error, "ENOSPC", "EDQUOT")) throw error;
      throw new SwarmError("ResourceExhausted", error.message, { cause: error, details: error.details });
    });
  };
  const trees: Trees = {
    async create(path) {
      await (kind === "btrfs" ? run(["subvolume", ...dirAndName(path)]) : mkdir(path));
      await chmod(path, 0o755);
    },

    async clone({ from, sharesFiles = false, to }, signal) {
      signal.throwIfAborted();
      // A snapshot is one atomic system call, which cannot be interrupted.
      if (kind === "btrfs" && (await stat(from)).ino === SUBVOLUME_INODE)
        return run(["subvolume", ...dirAndName(to), from]);
      await trees.create(to);
      return run(["copy", to, from, sharesFiles ? "1" : "0"], signal).catch(async (error: unknown) => {
        await trees.remove(to);
        // The file system may limit the links to a file, or not support them between these directories.
        if (!sharesFiles || !isSwarmError(error, "FailedPrecondition")) throw error;
        await trees.clone({ from, to }, signal);
      });
    },

    remove: (path) => run(["remove", ...dirAndName(path)]),
  };
  return trees;
}

/** The trailing slash allows the directory to be a symlink. */
function dirAndName(path: string): readonly [string, string] {
  return [`${dirname(path)}/`, basename(path)];
}
