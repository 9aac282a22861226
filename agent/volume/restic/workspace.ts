// restic's files under the state directory: a cache that all runs share, and a scratch directory for each run.

import { mkdir, rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { directoryBytes } from "../size.ts";

/** A larger cache is deleted when restic is idle. It holds only copies of the repositories' metadata. */
const CACHE_BYTES_MAX = 512 * 2 ** 20;

export interface RunDirs {
  readonly cache: string;
  readonly scratch: string;
}

export class Workspace {
  readonly #dir: string;
  readonly #cacheBytesMax: number;
  #cleared: Promise<void> | undefined;
  #trimmed: Promise<unknown> = Promise.resolve();
  #runs = 0;
  #active = 0;

  constructor(dir: string, cacheBytesMax: number = CACHE_BYTES_MAX) {
    this.#dir = dir;
    this.#cacheBytesMax = cacheBytesMax;
  }

  async use<T>(action: (dirs: RunDirs) => Promise<T>): Promise<T> {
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

  async #trim({ cache, scratch }: RunDirs): Promise<void> {
    const bytes = await directoryBytes(cache, new AbortController().signal);
    if (bytes > this.#cacheBytesMax) await rename(cache, join(scratch, "discarded"));
  }
}

function remove(dir: string): Promise<void> {
  return rm(dir, { recursive: true, force: true });
}
