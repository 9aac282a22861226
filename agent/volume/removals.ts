// Records requested removals of named volumes until the leader acknowledges them, so that it can tell a removal from a
// lost disk. The record is a hard link to the volume's volume.json, which needs no free space. It is made first, and
// counts only once the volume no longer has that file.

import { link, lstat, mkdir, readdir } from "node:fs/promises";
import { join } from "node:path";
import { unlessMissing } from "../../proto/base/disk.ts";
import { isDiskFull } from "../../proto/base/disk-full.ts";
import { syncDirectory } from "../../proto/base/durable.ts";
import { VOLUMES_MAX } from "../../proto/model/volume/volume.ts";
import { RECORD_FILE } from "./record.ts";
import type { StoredVolume } from "./types.ts";

/** Each removal is a distinct object, so that acknowledging one does not drop a later removal of the same name. */
export interface Removal {
  readonly name: string;
}

interface RemovalsOptions {
  readonly dir: string;
  /** Moves a file or directory away and deletes it. */
  readonly discard: (path: string) => Promise<void>;
  /** Resolves once those are deleted. */
  readonly cleared: () => Promise<void>;
}

/** Calls for one name must not overlap. */
export class VolumeRemovals {
  readonly #options: RemovalsOptions;
  readonly #pending = new Map<string, Removal>();
  /** The pending removals that are recorded on disk. */
  readonly #recorded = new Set<string>();
  /**
   * Volumes that were removed and not recreated, oldest first. They stay after the acknowledgment, because a task
   * scheduled before the removal may still arrive.
   */
  readonly #requested = new Set<string>();

  constructor(options: RemovalsOptions) {
    this.#options = options;
  }

  /** `find` returns the volume with that name, which may have been recreated. */
  async open(find: (name: string) => StoredVolume | undefined): Promise<void> {
    const { dir, discard } = this.#options;
    if (!(await unlessFull(mkdir(dir, { recursive: true, mode: 0o700 })))) return;
    for (const name of await readdir(dir)) {
      const volume = find(name);
      const own = volume && (await lstat(join(volume.path, RECORD_FILE)).catch(unlessMissing));
      const recorded = await lstat(join(dir, name));
      if (own?.ino === recorded.ino && own.dev === recorded.dev) {
        await discard(join(dir, name));
        continue;
      }
      this.#pending.set(name, { name });
      this.#recorded.add(name);
      if (volume === undefined) this.#requested.add(name);
    }
  }

  pending(): readonly Removal[] {
    return [...this.#pending.values()];
  }

  wasRequested(name: string): boolean {
    return this.#requested.has(name);
  }

  created(name: string): void {
    this.#requested.delete(name);
  }

  /**
   * Removes the volume's directory with `dispose`, and calls `onGone` when the removal becomes pending. If it cannot be recorded it
   * still happens, and the leader may consider the volume missing, which loses no data.
   */
  async remove(
    { dispose, name, path }: Readonly<{ name: string; path: string; dispose: () => Promise<void> }>,
    onGone: () => void,
  ): Promise<void> {
    const { cleared, dir, discard } = this.#options;
    const fits = this.#pending.has(name) || this.#pending.size < VOLUMES_MAX;
    const marker = join(dir, name);
    const isDue = fits && !this.#recorded.has(name);
    const isLinked =
      isDue &&
      (await link(join(path, RECORD_FILE), marker).then(
        () => true,
        () => false,
      ));
    await dispose().catch(async (error: unknown) => {
      if (isLinked) await discard(marker);
      throw error;
    });
    if (fits) this.#pending.set(name, { name });
    this.#requested.add(name);
    for (const oldest of this.#requested) {
      if (this.#requested.size <= VOLUMES_MAX) break;
      this.#requested.delete(oldest);
    }
    onGone();
    if (!isDue) return;
    // The volume may be a symlink to another disk, and on tmpfs a link needs an inode, which deleting files frees.
    const mark = (): Promise<unknown> => mkdir(marker, { recursive: true, mode: 0o700 });
    if (!isLinked && !(await unlessFull(mark())) && !(await unlessFull(cleared().then(mark)))) return;
    this.#recorded.add(name);
    await unlessFull(syncDirectory(dir));
  }

  async drop(removal: Removal): Promise<void> {
    const { dir, discard } = this.#options;
    const { name } = removal;
    if (this.#pending.get(name) !== removal) return;
    this.#pending.delete(name);
    if (!this.#recorded.delete(name)) return;
    await discard(join(dir, name));
    await unlessFull(syncDirectory(dir));
  }
}

/** Returns false if the action failed because the disk is full. */
async function unlessFull(action: Promise<unknown>): Promise<boolean> {
  try {
    await action;
    return true;
  } catch (error) {
    if (isDiskFull(error)) return false;
    throw error;
  }
}
