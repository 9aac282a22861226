// Operations on subvolumes. Each is called "data" and has a directory to itself, because a read-only subvolume cannot
// be moved but its directory can. The functions take that directory.

import { chmod, lstat } from "node:fs/promises";
import { join } from "node:path";
import { removeLargeTree } from "../../../native/index.ts";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { isSwarmError } from "../../../proto/base/errors.ts";
import { run, runTool } from "./commands.ts";

export const SUBVOLUME = "data";
export const UUID: RegExp = /^[0-9a-f]{8}(?:-[0-9a-f]{4}){3}-[0-9a-f]{12}$/;
const NO_UUID = "00000000-0000-0000-0000-000000000000";
/** The inode number of every subvolume's root. */
const ROOT_INODE = 256;

export interface SubvolumeInfo {
  readonly uuid: string;
  /** Set by the last step of a receive, to the UUID of the original. */
  readonly receivedUuid: string | undefined;
  readonly isReadOnly: boolean;
}

export function dataIn(dir: string): string {
  return join(dir, SUBVOLUME);
}

/** Does not follow a symlink. */
export async function hasSubvolume(dir: string): Promise<boolean> {
  const found = await lstat(dataIn(dir)).catch(unlessMissing);
  return found !== undefined && found.isDirectory() && found.ino === ROOT_INODE;
}

export async function inspectSubvolume(dir: string, signal: AbortSignal): Promise<SubvolumeInfo> {
  const [mode, uuid = "", received] = (await runTool(["btrfs-inspect", dir], signal)).split(" ");
  return { uuid, receivedUuid: received === NO_UUID ? undefined : received, isReadOnly: mode === "ro" };
}

/** A snapshot contains only an empty directory in place of a nested subvolume. */
async function hasNestedSubvolumes(dir: string, signal: AbortSignal): Promise<boolean> {
  return (await run(["btrfs", "subvolume", "list", "-o", dataIn(dir)], signal)).trim() !== "";
}

/** Whether the kernel has yet to free the space of a deleted subvolume. */
export async function hasDeletedSubvolumes(root: string, signal: AbortSignal): Promise<boolean> {
  return (await run(["btrfs", "subvolume", "list", "-d", root], signal)).trim() !== "";
}

export async function createSubvolume(dir: string, signal: AbortSignal): Promise<void> {
  await run(["btrfs", "subvolume", "create", dataIn(dir)], signal);
  await chmod(dataIn(dir), 0o755);
}

export async function snapshotSubvolume(
  { from, isReadOnly, to }: { readonly from: string; readonly to: string; readonly isReadOnly: boolean },
  signal: AbortSignal,
): Promise<void> {
  await run(["btrfs", "subvolume", "snapshot", ...(isReadOnly ? ["-r"] : []), dataIn(from), dataIn(to)], signal);
}

export async function setReadOnly(dir: string, isReadOnly: boolean, signal: AbortSignal): Promise<void> {
  await run(["btrfs", "property", "set", "-t", "subvol", dataIn(dir), "ro", String(isReadOnly)], signal);
}

/** Deletes the directory with whatever it contains. */
export async function deleteSubvolume(dir: string, signal: AbortSignal): Promise<void> {
  if (await hasSubvolume(dir))
    await runTool(["btrfs-delete", dir], signal).catch(async (error: unknown) => {
      if (!isSwarmError(error) || !(await hasNestedSubvolumes(dir, signal))) throw error;
      // Such a subvolume is deleted file by file.
      await setReadOnly(dir, false, signal);
    });
  await removeLargeTree(dir);
}
