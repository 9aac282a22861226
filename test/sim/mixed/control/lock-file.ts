// A manager's lock file on a simulated disk, which has the same faults as its log.

import { type Disk, diskErrorCode } from "../../../../proto/base/disk.ts";
import type { LockFile } from "../../../../proto/model/autolock/disk-lock.ts";

const DIR = "/state/node";

/** `unsynced` outlives the process, and names the machines whose directory has changed since its last sync. */
export function lockFile(disk: Disk, name: string, unsynced: Set<string>): LockFile {
  const path = `${DIR}/autolock`;
  const draft = `${path}.tmp`;
  const sync = async (): Promise<void> => {
    if (unsynced.has(name)) await disk.syncDir(DIR);
    unsynced.delete(name);
  };
  return {
    path,
    sync,
    read: () => readText(disk, path),
    write: async (text) => {
      await disk.makeDir(DIR);
      await disk.remove(draft);
      const file = await disk.open(draft, "create");
      await file.write(Buffer.from(text), 0);
      await file.sync();
      await file.close();
      unsynced.add(name);
      await disk.rename({ from: draft, to: path });
      await sync();
    },
    remove: () => {
      unsynced.add(name);
      return disk.remove(path).then(sync);
    },
  };
}

/** Returns undefined if the file does not exist. */
export async function readText(disk: Disk, path: string): Promise<string | undefined> {
  try {
    const file = await disk.open(path, "read");
    const bytes = await file.read({ offset: 0, length: await file.size() });
    await file.close();
    return Buffer.from(bytes).toString();
  } catch (error) {
    if (diskErrorCode(error) === "ENOENT") return undefined;
    throw error;
  }
}
