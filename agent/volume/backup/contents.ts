// Counts what a directory holds. A backup records the counts, and a restore must arrive at the same ones.

import type { BigIntStats } from "node:fs";
import { lstat, opendir } from "node:fs/promises";

export interface Contents {
  /** Files, directories, links and device nodes. restic skips sockets. */
  readonly entries: number;
  /** The total length of the files. A file with several names counts once. */
  readonly sizeBytes: number;
  /** The same without holes. */
  readonly allocatedBytes: number;
}

/** Sees each entry, sockets included. */
export type Inspect = (path: Buffer, stat: BigIntStats) => Promise<void> | void;

const BLOCK_BYTES = 512;

/**
 * Nothing may change the directory meanwhile, and it must contain every name of its files. Names are handled as bytes,
 * because they need not be UTF-8.
 */
export async function countContents(root: string | Buffer, signal: AbortSignal, inspect?: Inspect): Promise<Contents> {
  let entries = 0;
  // Totals by number of links, so that memory does not grow with the number of files.
  const byLinks = new Map<bigint, { size: bigint; blocks: bigint }>();
  const visit = async (dir: Buffer): Promise<void> => {
    for await (const { name } of await opendir(dir, { encoding: "latin1" })) {
      signal.throwIfAborted();
      const path = Buffer.concat([dir, Buffer.from(`/${name}`, "latin1")]);
      const stat = await lstat(path, { bigint: true });
      await inspect?.(path, stat);
      if (stat.isSocket()) continue;
      entries += 1;
      if (stat.isDirectory()) await visit(path);
      if (!stat.isFile()) continue;
      const { blocks = 0n, size = 0n } = byLinks.get(stat.nlink) ?? {};
      byLinks.set(stat.nlink, { size: size + stat.size, blocks: blocks + stat.blocks });
    }
  };
  await visit(Buffer.from(root));
  const total = (of: "blocks" | "size"): number =>
    byLinks.entries().reduce((sum, [links, sums]) => sum + Number(sums[of] / links), 0);
  return { entries, sizeBytes: total("size"), allocatedBytes: total("blocks") * BLOCK_BYTES };
}
