// restic's files under the state directory: a cache that all runs share, and a scratch directory for each run.
// On a full disk, a run uses memory instead, so that the data can still be backed up.

import { mkdir, rename, rm, statfs } from "node:fs/promises";
import { dirname, join } from "node:path";
import { directoryBytes } from "../size.ts";

/** A larger cache is deleted when restic is idle. It holds only copies of the repositories' metadata. */
const CACHE_BYTES_MAX = 512 * 2 ** 20;

/** restic keeps a pack file for each of its connections, and adds to its cache. */
const FREE_BYTES_MIN = 256 * 2 ** 20;
const FREE_INODES_MIN = 1_000;

export interface RunDirs {
  /** Undefined if `scratch` is in memory, and has room only for small files. */
  readonly cache: string | undefined;
  readonly scratch: string;
}

export class Workspace {
  readonly #dir: string;
  readonly #cacheBytesMax: number;
  #cleared: Promise<void> | undefined;
  #clearedMemory: Promise<void> | undefined;
  #trimmed: Promise<unknown> = Promise.resolve();
  #runs = 0;
  #active = 0;

  constructor(dir: string, cacheBytesMax: number = CACHE_BYTES_MAX) {
    this.#dir = dir;
    this.#cacheBytesMax = cacheBytesMax;
  }

  /** `memoryDir` is used instead if the disk is full. */
  async use<T>(action: (dirs: RunDirs) => Promise<T>, memoryDir?: string): Promise<T> {
    if (memoryDir === undefined || (await hasRoom(dirname(this.#dir)))) return this.#onDisk(action);
    await (this.#clearedMemory ??= remove(memoryDir).catch(() => undefined));
    const scratch = join(memoryDir, String(this.#runs++));
    try {
      await mkdir(scratch, { recursive: true, mode: 0o700 });
      return await action({ cache: undefined, scratch });
    } finally {
      await remove(scratch).catch(() => undefined);
    }
  }

  async #onDisk<T>(action: (dirs: RunDirs) => Promise<T>): Promise<T> {
    const runs = join(this.#dir, "runs");
    const dirs = { cache: join(this.#dir, "cache"), scratch: join(runs, String(this.#runs++)) };
    this.#active += 1;
    try {
      // What an earlier daemon left. Its programs died with it.
      await (this.#cleared ??= remove(runs).catch(() => undefined));
      await this.#trimmed;
      for (const dir of [dirs.cache, dirs.scratch]) await mkdir(dir, { recursive: true, mode: 0o700 });
      return await action(dirs);
    } finally {
      // A failure to clean up must not hide the result. The next daemon tries again.
      if (--this.#active === 0) await (this.#trimmed = this.#trim(dirs).catch(() => undefined));
      await remove(dirs.scratch).catch(() => undefined);
    }
  }

  async #trim({ cache, scratch }: Readonly<Record<keyof RunDirs, string>>): Promise<void> {
    const bytes = await directoryBytes(cache, new AbortController().signal);
    if (bytes > this.#cacheBytesMax) await rename(cache, join(scratch, "discarded"));
  }
}

async function hasRoom(dir: string): Promise<boolean> {
  const { bavail, bsize, ffree, files } = await statfs(dir);
  // A file system without an inode limit reports 0 of 0.
  return bavail * bsize >= FREE_BYTES_MIN && (files === 0 || ffree >= FREE_INODES_MIN);
}

function remove(dir: string): Promise<void> {
  return rm(dir, { recursive: true, force: true });
}
