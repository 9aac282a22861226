// The preallocated file that holds a volume's btrfs file system, its loop device and its mount.
// Invariant: every block of the file stays allocated, so a full host disk cannot cause I/O errors in the volume.

import { glob, mkdir, open, readFile, stat, statfs, truncate, writeFile } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import { diskErrorCode } from "../../../proto/base/disk.ts";
import { preconditionError, unlessCode } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { PendingGrowth } from "../record.ts";
import { checkSpace } from "../../../proto/base/disk-space.ts";
import { run, runTool } from "./commands.ts";

/** In the volume's directory. */
export const IMAGE = "btrfs.img";
/** The kernel refuses to resize a file system to less. */
export const RESIZED_BYTES_MIN: number = 256 * 2 ** 20;
export const FINISH_MS_MAX = 600_000;
const FIRST_METADATA_BYTES = 8 * 2 ** 20;
/** A chunk takes up to an eighth of the file system, which must not leave it nearly full. */
const RESERVING_SHARE_MIN = 0.25;

/** Held from the check for free space until the space is taken. */
const allocating = new Semaphore(1);

interface Allocation {
  /** The volume's, for errors. */
  readonly name: string;
  readonly sizeBytes: number;
}

export interface Space {
  readonly totalBytes: number;
  readonly usedBytes: number;
  readonly availableBytes: number;
}

/** The mount point of the file system's top level. */
export function poolOf(dir: string): string {
  return join(dir, "pool");
}

/** Creates an empty file system with a UUID of its own. The file is synced, but not its directory. */
export async function createImage(file: string, wanted: Allocation, signal: AbortSignal): Promise<void> {
  await writeFile(file, "", { mode: 0o600 });
  await allocate(file, wanted, signal);
  // Without --nodiscard, mkfs frees the blocks that were just allocated.
  await run(["mkfs.btrfs", "--quiet", "--nodiscard", "--metadata", "single", file], signal);
  await syncFile(file);
}

/** Mounts the top level on `<dir>/pool` unless it is mounted, and returns the loop device. */
export async function attachImage(dir: string, signal: AbortSignal): Promise<string> {
  const [file, pool] = [join(dir, IMAGE), poolOf(dir)];
  if (!(await isMountPoint(pool))) {
    await mkdir(pool, { recursive: true, mode: 0o700 });
    // mount(8) reuses a loop device that still has the file, and lets the kernel free the device after the last
    // unmount. A received stream can contain device nodes, hence nodev.
    await run(["mount", "-t", "btrfs", "-o", "loop,nodiscard,noatime,nodev,nosuid,noexec", file, pool], signal);
  }
  const device = (await run(["losetup", "--noheadings", "--output", "NAME", "--associated", file], signal)).trim();
  if (!/^\/dev\/loop\d+$/.test(device))
    throw preconditionError(`${file} must have exactly one loop device; see "losetup --list"`);
  // Otherwise fstrim, which most hosts run weekly, punches holes in the file.
  await writeFile(`/sys/block/${basename(device)}/queue/discard_max_bytes`, "0");
  // The host's file system does not support it, which only costs page cache.
  await run(["losetup", "--direct-io=on", device], signal).catch(unlessCode("FailedPrecondition"));
  return device;
}

/** The directory in which the kernel describes the mounted file system of that loop device. */
export async function sysfsOf(device: string): Promise<string> {
  const [found] = await Array.fromAsync(glob(`/sys/fs/btrfs/*/devices/${basename(device)}`));
  if (found === undefined) throw preconditionError(`/sys/fs/btrfs does not list ${device}: mount sysfs`);
  return dirname(dirname(found));
}

/**
 * mkfs gives metadata only a small chunk, and the kernel removes a second one whenever it is empty, so large writes can turn
 * all other space into data chunks. Writes would then fail with a third of the volume free, and no snapshot could be
 * deleted, so this moves the metadata to a chunk of the normal size.
 */
export async function reserveMetadata(
  { dir, sysfs }: Readonly<Record<"dir" | "sysfs", string>>,
  signal: AbortSignal,
): Promise<void> {
  const chunkBytes = Number(await readFile(join(sysfs, "allocation", "metadata", "total_bytes"), "utf8"));
  const { availableBytes, totalBytes } = await spaceOf(dir);
  if (chunkBytes > FIRST_METADATA_BYTES || availableBytes < totalBytes * RESERVING_SHARE_MIN) return;
  // Without the filter, the system chunk would grow too. The balance fails if data chunks already take all space.
  await run(["btrfs", "balance", "start", "--force", "-m", "-susage=0", poolOf(dir)], signal).catch(
    unlessCode("ResourceExhausted", "FailedPrecondition"),
  );
}

/** Grows a mounted file system. Repeating it completes an interrupted call. */
export async function growImage(dir: string, { name, sizeBytes }: Allocation, signal: AbortSignal): Promise<void> {
  const file = join(dir, IMAGE);
  const device = await attachImage(dir, signal);
  const before = await imageBytes(dir);
  try {
    await allocate(file, { name, sizeBytes: Math.max(before, sizeBytes, RESIZED_BYTES_MIN) }, signal);
  } catch (error) {
    await truncate(file, before);
    throw error;
  }
  // An abort from here on would leave the volume larger than its record says.
  const finishing = AbortSignal.timeout(FINISH_MS_MAX);
  // The file system must never be larger than the file is after a power failure.
  await syncFile(file);
  await run(["losetup", "--set-capacity", device], finishing);
  await run(["btrfs", "filesystem", "resize", "max", poolOf(dir)], finishing);
  await syncPool(dir, finishing);
}

/** Frees the space that an interrupted `growImage` allocated. Returns false if the file system may be using it. */
export async function trimImage(dir: string, before: PendingGrowth, signal: AbortSignal): Promise<boolean> {
  const device = await attachImage(dir, signal);
  await syncPool(dir, signal);
  if ((await spaceOf(dir)).totalBytes !== before.totalBytes) return false;
  if ((await imageBytes(dir)) > before.fileBytes) await truncate(join(dir, IMAGE), before.fileBytes);
  await syncFile(join(dir, IMAGE));
  await run(["losetup", "--set-capacity", device], signal);
  return true;
}

/** Shrinks a mounted file system. Fails without harm if the data does not fit. */
export async function shrinkImage(dir: string, sizeBytes: number, signal: AbortSignal): Promise<void> {
  const device = await attachImage(dir, signal);
  // Empty data chunks can linger, and leave no place for the metadata that has to move.
  await run(["btrfs", "balance", "start", "-dusage=0", poolOf(dir)], signal);
  await run(["btrfs", "filesystem", "resize", String(sizeBytes), poolOf(dir)], signal);
  await syncPool(dir, signal);
  await truncate(join(dir, IMAGE), sizeBytes);
  await run(["losetup", "--set-capacity", device], signal);
}

/** Also starts freeing the space of deleted subvolumes. */
export async function syncPool(dir: string, signal: AbortSignal): Promise<void> {
  await runTool(["btrfs-sync", poolOf(dir)], signal);
}

export async function imageBytes(dir: string): Promise<number> {
  return (await stat(join(dir, IMAGE))).size;
}

/** The file system must be mounted. */
export async function spaceOf(dir: string): Promise<Space> {
  const { bavail, bfree, blocks, bsize } = await statfs(poolOf(dir));
  return { totalBytes: blocks * bsize, usedBytes: (blocks - bfree) * bsize, availableBytes: bavail * bsize };
}

export async function isMountPoint(path: string): Promise<boolean> {
  try {
    return (await stat(path)).dev !== (await stat(dirname(path))).dev;
  } catch (error) {
    if (diskErrorCode(error) === "ENOENT") return false;
    throw error;
  }
}

/** Throws ResourceExhausted if that would leave the host's disk nearly full. */
function allocate(file: string, { name, sizeBytes }: Allocation, signal: AbortSignal): Promise<void> {
  return allocating.run(async () => {
    const needBytes = sizeBytes - (await stat(file)).blocks * 512;
    if (needBytes > 0) checkSpace(await statfs(file), { needBytes, what: `volume ${name}` });
    await run(["fallocate", "--length", String(sizeBytes), file], signal);
  }, signal);
}

async function syncFile(file: string): Promise<void> {
  await using handle = await open(file, "r");
  await handle.sync();
}
