// Pins a directory entry with an O_PATH descriptor, so that the file that was checked is the one that is later read or
// changed, even if another process replaces it with a symlink. Names are byte strings. Blocks, so use it only in a
// Worker.

import { type BigIntStats, closeSync, constants, fstatSync, openSync, readdirSync } from "node:fs";
import { hasErrno, preconditionError } from "../../proto/base/errors.ts";
import { type DirFd, O_PATH } from "./layer-syscalls.ts";

/** One descriptor is open per level. */
const DEPTH_MAX = 500;

export interface EntryHandle extends Disposable {
  readonly fd: number;
  readonly stat: BigIntStats;
  /** A path that resolves to the entry itself, even if it is a symlink. */
  readonly path: string;
}

export function pathIn(dir: DirFd, name: string): Buffer {
  return Buffer.from(`/proc/self/fd/${dir}/${name}`, "latin1");
}

/** Returns undefined if the entry does not exist. `name` must not contain a slash or be "..". */
export function openEntry(dir: DirFd, name: string): EntryHandle | undefined {
  let fd: number | undefined;
  try {
    const held = (fd = openSync(pathIn(dir, name), O_PATH | constants.O_NOFOLLOW));
    return {
      fd,
      stat: fstatSync(fd, { bigint: true }),
      path: `/proc/self/fd/${fd}`,
      [Symbol.dispose]: () => closeSync(held),
    };
  } catch (error) {
    if (fd !== undefined) closeSync(fd);
    if (hasErrno(error, "ENOENT")) return undefined;
    throw error;
  }
}

/** Returns the names in sorted order. `depth` is the number of directories above `dir` in this walk. */
export function listNames(dir: DirFd, depth: number): readonly string[] {
  if (depth > DEPTH_MAX) throw preconditionError(`directories are nested more than ${DEPTH_MAX} levels deep`);
  return readdirSync(`/proc/self/fd/${dir}`, { encoding: "latin1" }).sort();
}

/** Whether this is an overlayfs whiteout. */
export function isWhiteoutStat(stat: BigIntStats): boolean {
  return stat.isCharacterDevice() && stat.rdev === 0n;
}
