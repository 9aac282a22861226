// Counts what a directory holds. A backup records the counts, and a restore must arrive at the same ones.

import { lstat, opendir } from "node:fs/promises";

export interface Contents {
  /** Files, directories, links and device nodes. restic skips sockets. */
  readonly entries: number;
  /** The total length of the files. A file with several names counts once. */
  readonly sizeBytes: number;
  /** The same without holes. */
  readonly allocatedBytes: number;
}

const BLOCK_BYTES = 512;

/** Nothing may change the directory meanwhile. Names are handled as bytes, because they need not be UTF-8. */
export async function countContents(root: string, signal: AbortSignal): Promise<Contents> {
  const total = { entries: 0, sizeBytes: 0, allocatedBytes: 0 };
  const linked = new Set<bigint>();
  const dirs = [Buffer.from(root).toString("latin1")];
  for (let dir = dirs.pop(); dir !== undefined; dir = dirs.pop()) {
    for await (const { name } of await opendir(Buffer.from(dir, "latin1"), { encoding: "latin1" })) {
      signal.throwIfAborted();
      const path = `${dir}/${name}`;
      const stat = await lstat(Buffer.from(path, "latin1"), { bigint: true });
      if (stat.isSocket()) continue;
      total.entries += 1;
      if (stat.isDirectory()) dirs.push(path);
      if (!stat.isFile() || linked.has(stat.ino)) continue;
      if (stat.nlink > 1n) linked.add(stat.ino);
      total.sizeBytes += Number(stat.size);
      total.allocatedBytes += Number(stat.blocks) * BLOCK_BYTES;
    }
  }
  return total;
}
