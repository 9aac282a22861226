// Reads a copy of a manager's state directory without its unlock key.

import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { nodeDisk } from "../../../manager/replication/storage/node-disk.ts";
import { RaftStorage } from "../../../manager/replication/storage/raft-storage.ts";
import { defined } from "../../../proto/base/assert.ts";
import { diskErrorCode } from "../../../proto/base/disk.ts";
import { silentLogger } from "../../../proto/base/log.ts";
import { systemRandom } from "../../../proto/base/random.ts";

/** Returns the files that contain one of the texts. Images and containers' root file systems are not the node's data. */
export function filesWith(dir: string, texts: readonly string[]): readonly string[] {
  return readdirSync(dir, { withFileTypes: true }).flatMap((entry) => {
    const path = join(dir, entry.name);
    if (entry.isDirectory()) return /^(images|rootfs)$/.test(entry.name) ? [] : filesWith(path, texts);
    const bytes = entry.isFile() ? readUnlessGone(path) : undefined;
    return texts.some((text) => bytes?.includes(text) === true) ? [path] : [];
  });
}

/** A running daemon renames its temporary files. */
function readUnlessGone(path: string): Buffer | undefined {
  try {
    return readFileSync(path);
  } catch (error) {
    if (diskErrorCode(error) === "ENOENT") return undefined;
    throw error;
  }
}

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
