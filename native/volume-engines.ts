// Detects the programs that copy volumes. It runs none of them, so it is cheap enough to repeat.

import { existsSync, readFileSync } from "node:fs";
import { release } from "node:os";
import { join } from "node:path";
import { isInstalled } from "../proto/base/installed.ts";

export interface VolumeEngines {
  readonly rsync: boolean;
  readonly restic: boolean;
  /** The program, and a kernel that has the file system or can load it. */
  readonly btrfs: boolean;
}

export function volumeEngines(env: NodeJS.ProcessEnv = process.env, root = "/"): VolumeEngines {
  return {
    rsync: isInstalled("rsync", env),
    restic: isInstalled("restic", env),
    btrfs: isInstalled("btrfs", env) && kernelHasBtrfs(root),
  };
}

function kernelHasBtrfs(root: string): boolean {
  // The kernel loads the module at the first mount.
  if (existsSync(join(root, "lib/modules", release(), "kernel/fs/btrfs"))) return true;
  const list = join(root, "proc/filesystems");
  return existsSync(list) && /\tbtrfs$/m.test(readFileSync(list, "utf8"));
}
