// Keeps project files from filling a node's disk, which on a manager also holds the Raft log.

import { statfs } from "node:fs/promises";
import { checkSpace } from "../../../proto/base/disk-space.ts";
import { FILES_ENTRIES_MAX } from "../../../proto/model/image/project-files.ts";

const TAR_HEADER_BYTES = 512;
const BLOCK_BYTES = 4_096;

/** Throws ResourceExhausted unless the archives fit both packed and unpacked, with a block for each possible entry. */
export async function checkFilesSpace(dir: string, archiveSizes: Iterable<number>): Promise<void> {
  let needBytes = 0;
  for (const bytes of archiveSizes)
    needBytes += 2 * bytes + Math.min(bytes / TAR_HEADER_BYTES, FILES_ENTRIES_MAX) * BLOCK_BYTES;
  checkSpace(await statfs(dir), { needBytes, what: "project files" });
}
