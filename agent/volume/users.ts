// Which containers use which volumes: a file for each container, written before its volumes are made, so that no restart of the daemon
// forgets that data is in use. One that has ended counts until it is removed: the next task of its slot may be on its way.

import { mkdir, readFile, readdir, rm } from "node:fs/promises";
import { join } from "node:path";
import { isDiskFull } from "../../proto/base/disk-full.ts";
import { writeAtomic } from "../../proto/base/durable.ts";

export interface VolumeUser {
  readonly containerId: string;
  /** As people know it: "db.1 (<task id>)". */
  readonly task: string;
  /** Names of volumes. */
  readonly volumes: readonly string[];
  readonly hasEnded: boolean;
}

export class VolumeUsers {
  readonly #dir: string;
  readonly #users = new Map<string, VolumeUser>();
  /** Ids of those whose owner has records of its own, and tells of them at every start: they have no file. */
  readonly #kept = new Set<string>();

  /** Ids of those whose volumes are being unmounted: two that end at once must not each leave that to the other. */
  readonly #leaving = new Set<string>();

  constructor(dir: string) {
    this.#dir = dir;
  }

  /** Reads what is there. A file that a power cut damaged is of a container that the same cut ended. */
  async open(): Promise<void> {
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    for (const containerId of await readdir(this.#dir)) {
      const user = parse(await readFile(join(this.#dir, containerId), "utf8"));
      if (user?.containerId === containerId) this.#users.set(containerId, user);
      else await rm(join(this.#dir, containerId), { recursive: true });
    }
  }

  /** In place of what was noted of it before. Counts at once, and is on the disk when it settles. */
  async put(user: VolumeUser): Promise<void> {
    this.#users.set(user.containerId, user);
    this.#leaving.delete(user.containerId);
    if (this.#kept.has(user.containerId)) return;
    const path = join(this.#dir, user.containerId);
    try {
      await writeAtomic(path, JSON.stringify(user), { sync: false });
    } catch (error) {
      await rm(`${path}.tmp`, { force: true });
      // A full disk must not prevent a removal. The next daemon finds out by itself that the container has ended.
      if (!user.hasEnded || !isDiskFull(error)) throw error;
    }
  }

  /** It needs nothing mounted any more, until the next `put`. */
  leave(containerId: string): void {
    this.#leaving.add(containerId);
  }

  needsMounted(volume: string): boolean {
    return this.of(volume).some(({ containerId, hasEnded }) => !hasEnded && !this.#leaving.has(containerId));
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

  /** How many use each volume that is used. */
  counts(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const { volumes } of this.#users.values())
      for (const name of new Set(volumes)) counts.set(name, (counts.get(name) ?? 0) + 1);
    return counts;
  }

  /** Without those that are kept. */
  ids(): readonly string[] {
    return [...this.#users.keys()].filter((id) => !this.#kept.has(id));
  }
}

function parse(text: string): VolumeUser | undefined {
  try {
    return JSON.parse(text) as VolumeUser;
  } catch {
    return undefined;
  }
}
