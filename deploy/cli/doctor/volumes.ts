// Checks for the programs that move, back up and replicate volumes. A node runs containers without them.

import { type KernelCheck, volumeEngines } from "../../../native/index.ts";
import { isInstalled } from "../../../proto/base/installed.ts";

/** `root` is the directory that has the host's /proc and /lib/modules. */
export function checkVolumeEngines(env: NodeJS.ProcessEnv, root = "/"): readonly KernelCheck[] {
  const found = volumeEngines(env, root);
  const btrfsFix = isInstalled("btrfs", env) ? "use a kernel with btrfs" : "install the package btrfs-progs";
  const engines = [
    { name: "rsync", purpose: "move or back up plain volumes", fix: "install the package rsync" },
    { name: "restic", purpose: "back up or restore volumes", fix: "install the package restic" },
    { name: "btrfs", purpose: "store volumes with a size or replicas", fix: btrfsFix },
  ] as const;
  return engines.map(({ name, purpose, fix }) => ({
    name,
    optional: true,
    ok: found[name],
    detail: found[name] ? `used to ${purpose}` : `this node cannot ${purpose}: ${fix}`,
  }));
}
