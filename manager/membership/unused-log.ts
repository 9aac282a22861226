// Deletes an empty log, which is left by a node that stopped while joining.

import type { Disk } from "../../proto/base/disk.ts";

/** `dir` is the manager's state directory. */
export async function discardLog(disk: Disk, dir: string): Promise<void> {
  for (const directory of [`${dir}/wal`, `${dir}/snap`]) {
    await disk.makeDir(directory);
    for (const name of await disk.list(directory)) await disk.remove(`${directory}/${name}`);
    await disk.syncDir(directory);
  }
}
