// An entry of a directory that others may be changing, held by a descriptor: what was looked at is what is then read or changed, also
// when a link has taken its name meanwhile. Names are byte strings. Blocking: for a Worker.

import { type BigIntStats, closeSync, constants, fstatSync, openSync, readdirSync } from "node:fs";
import { SwarmError } from "../../proto/base/errors.ts";
import { type DirFd, O_PATH } from "./layer-files.ts";

/** One descriptor is open per level. */
const DEPTH_MAX = 500;

export interface HeldEntry extends Disposable {
  readonly fd: number;
  readonly stat: BigIntStats;
  /** Leads to the entry itself, never further. */
  readonly path: string;
}

export function pathIn(dir: DirFd, name: string): Buffer {
  return Buffer.from(`/proc/self/fd/${dir}/${name}`, "latin1");
}

/** Undefined when there is none. `name` has no slash and is not "..". */
export function holdEntry(dir: DirFd, name: string): HeldEntry | undefined {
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
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return undefined;
    throw error;
  }
}

/** Sorted. `depth`: how many directories lie above it in this walk. */
export function namesIn(dir: DirFd, depth: number): readonly string[] {
  if (depth > DEPTH_MAX)
    throw new SwarmError("FailedPrecondition", `Directories are nested more than ${DEPTH_MAX} deep.`);
  return readdirSync(`/proc/self/fd/${dir}`, { encoding: "latin1" }).sort();
}

/** What overlayfs hides a lower entry with. */
export function hidesLower(stat: BigIntStats): boolean {
  return stat.isCharacterDevice() && stat.rdev === 0n;
}
