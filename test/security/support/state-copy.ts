// Reads a copy of a manager's state directory without its unlock key.

import { nodeDisk } from "../../../manager/persistence/replication/storage/node-disk.ts";
import { RaftStorage } from "../../../manager/persistence/replication/storage/raft-storage.ts";
import { defined } from "../../../proto/base/assert.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { systemRandom } from "../../../proto/base/random.ts";

/** Returns the decrypted snapshot and log entries. */
export async function readState(stateDir: string): Promise<Buffer> {
  const options = { disk: nodeDisk, dir: `${stateDir}/manager`, logger: silentLogger, random: systemRandom };
  const storage = defined(await RaftStorage.open(options, new AbortController().signal), "a log");
  try {
    const entries = storage.entries(storage.firstIndex(), storage.lastIndex() + 1, Infinity);
    const snapshot = (await storage.loadSnapshot())?.bytes ?? Buffer.alloc(0);
    return Buffer.concat([snapshot, ...(entries === "compacted" ? [] : entries.map(({ data }) => data))]);
  } finally {
    await storage.close();
  }
}
