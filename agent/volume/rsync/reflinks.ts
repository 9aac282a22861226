// Copies files without copying their data, on file systems that can, such as XFS and btrfs.

import { mkdir, rm, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { findProgram, startConfined } from "../../../native/index.ts";

/** Clones the files that `to` lacks. Returns false if any failed, which leaves it with the wrong size or mtime. */
export async function cloneMissing(
  { from, to }: { readonly from: string; readonly to: string },
  signal: AbortSignal,
): Promise<boolean> {
  const path = findProgram("cp");
  if (path === undefined) return false;
  const args = ["--archive", "--reflink=always", "--no-clobber", "--no-target-directory", "/from", "/to"];
  const mounts = [
    { source: from, target: "/from" },
    { source: to, target: "/to", writable: true },
  ];
  return (await startConfined({ path, args, mounts }, signal).exited).code === 0;
}

/** Tries it in `scratch`, which it creates and removes. */
export async function canClone(scratch: string, signal: AbortSignal): Promise<boolean> {
  const dirs = { from: join(scratch, "from"), to: join(scratch, "to") };
  try {
    for (const dir of [dirs.from, dirs.to]) await mkdir(dir, { recursive: true, mode: 0o700 });
    await writeFile(join(dirs.from, "probe"), "probe");
    return await cloneMissing(dirs, signal);
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}
