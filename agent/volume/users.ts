// Tracks which containers use which volumes. Each container's file is written before its volumes are created, so that a
// restarted daemon knows the data is in use. An exited container counts until it is removed, because the next task of
// its slot may be about to start.

import { mkdir, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { isDiskFull } from "../../proto/base/disk-full.ts";
import { writeAtomic } from "../../proto/base/durable.ts";
import { readJsonFile } from "../../proto/base/json-file.ts";

export interface VolumeUser {
  readonly containerId: string;
  /** The display name, such as "db.1 (<task id>)". */
  readonly task: string;
  /** Volume names. */
  readonly volumes: readonly string[];
  /** Those that it can write to. Absent means all. */
  readonly written?: readonly string[];
  /** `FilesChange.at_ms` of its mounts. */
  readonly changes?: readonly number[];
  readonly hasEnded: boolean;
  readonly isOneOff?: boolean | undefined;
}

export class VolumeUsers {
  readonly #dir: string;
  readonly #users = new Map<string, VolumeUser>();
  /** IDs of containers that have no file here, because their owner stores them and registers them at every start. */
  readonly #kept = new Set<string>();

  /**
   * IDs of containers whose volumes are being unmounted. Without this, two that exit together would each leave the
   * unmount to the other.
   */
  readonly #leaving = new Set<string>();

  readonly #listeners = new Set<() => void>();

  constructor(dir: string) {
    this.#dir = dir;
  }

  /**
   * Loads the files. A corrupt one is deleted, because the power failure that corrupted it also killed its container.
   */
  async open(): Promise<void> {
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    for (const containerId of await readdir(this.#dir)) {
      const user = await readJsonFile<VolumeUser>(join(this.#dir, containerId));
      if (user?.containerId === containerId) this.#users.set(containerId, user);
      else await rm(join(this.#dir, containerId), { recursive: true });
    }
  }

  /** Replaces the container's record. It takes effect immediately, and is written when the promise resolves. */
  async put(user: VolumeUser): Promise<void> {
    this.#users.set(user.containerId, user);
    this.#leaving.delete(user.containerId);
    for (const listener of this.#listeners) listener();
    if (this.#kept.has(user.containerId)) return;
    const path = join(this.#dir, user.containerId);
    try {
      await writeAtomic(path, JSON.stringify(user), { sync: false });
    } catch (error) {
      await rm(`${path}.tmp`, { force: true });
      // A full disk must not prevent a removal. The next daemon detects by itself that the container has exited.
      if (!user.hasEnded || !isDiskFull(error)) throw error;
    }
  }

  /** Calls `listener` within each `put`, until the returned function is called. */
  subscribe(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Marks the container as needing no mounts until the next `put`. */
  leave(containerId: string): void {
    this.#leaving.add(containerId);
  }

  needsMounted(volume: string): boolean {
    return this.running(volume).length > 0;
  }

  /** The names of the containers that are running on the volume, or are about to. */
  running(volume: string): readonly string[] {
    const users = this.of(volume).filter(({ containerId, hasEnded }) => !hasEnded && !this.#leaving.has(containerId));
    return users.map(({ task }) => task);
  }

  /** A running container that no update stops. */
  unmanaged(volume: string, except = ""): VolumeUser | undefined {
    return this.of(volume).find(
      (user) =>
        !user.hasEnded && user.containerId !== except && (user.isOneOff === true || this.#kept.has(user.containerId)),
    );
  }

  /** The users of the volume, without exited tasks. */
  lasting(volume: string): readonly VolumeUser[] {
    return this.of(volume).filter(({ containerId, hasEnded }) => !hasEnded || this.#kept.has(containerId));
  }

  isStandalone(containerId: string): boolean {
    return this.#kept.has(containerId);
  }

  keep(user: VolumeUser): void {
    this.#kept.add(user.containerId);
    this.#users.set(user.containerId, user);
  }

  async remove(containerId: string): Promise<void> {
    if (!this.#users.has(containerId)) return;
    if (!this.#kept.delete(containerId)) await rm(join(this.#dir, containerId), { force: true });
    this.#users.delete(containerId);
  }

  get(containerId: string): VolumeUser | undefined {
    return this.#users.get(containerId);
  }

  of(volume: string): readonly VolumeUser[] {
    return [...this.#users.values()].filter(({ volumes }) => volumes.includes(volume));
  }

  /** The number of users of each volume that is in use. */
  counts(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const { volumes } of this.#users.values())
      for (const name of new Set(volumes)) counts.set(name, (counts.get(name) ?? 0) + 1);
    return counts;
  }

  /** Excludes the containers registered with `keep`. */
  ids(): readonly string[] {
    return [...this.#users.keys()].filter((id) => !this.#kept.has(id));
  }
}
