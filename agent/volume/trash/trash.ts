// This node's trash, in .trash/ (entry.ts). The catalog adds the volumes that worth.ts selects, and the leader says when
// they go. Invariant: an entry leaves only through `purge` or `restore`, which exclude each other.

import { link, mkdir, rename, rm } from "node:fs/promises";
import { dirname, join } from "node:path";
import type { Clock } from "../../../proto/base/clock.ts";
import { unlessDiskFull } from "../../../proto/base/disk-full.ts";
import { syncDirectory } from "../../../proto/base/durable.ts";
import { hasErrno, notFound } from "../../../proto/base/errors.ts";
import { KeyedLock } from "../../../proto/base/keyed-lock.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Notifier } from "../../../proto/base/notifier.ts";
import { namesIn } from "../../../proto/base/optional-files.ts";
import type { Random } from "../../../proto/base/random.ts";
import { newId } from "../../../proto/model/ids.ts";
import type { VolumeBackends } from "../backends.ts";
import { exists } from "../content.ts";
import { RECORD_FILE } from "../record.ts";
import type { StoredVolume } from "../types.ts";
import { type Disposal, ORIGINAL_RECORD, PARTS_FILE, type Trashed, entryName, readEntry } from "./entry.ts";

export const TRASH = ".trash";

interface TrashOptions {
  /** The directory of the volumes. */
  readonly dir: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/** As in VolumeCatalog. */
interface Catalog {
  readonly backends: VolumeBackends;
  readonly changed: Notifier;
  readonly discard: (path: string) => Promise<void>;
  readonly cleared: () => Promise<void>;
}

export class NodeTrash {
  readonly dir: string;
  /** The space that purging an entry frees, once usage.ts has measured it. */
  readonly sizes: WeakMap<Trashed, number> = new WeakMap();
  readonly #options: TrashOptions;
  readonly #catalog: Catalog;
  /** By ID. Taken after the locks of the volume and of the staged copy. */
  readonly #lock = new KeyedLock();
  #entries: readonly Trashed[] = [];
  #purges = 0;

  constructor(options: TrashOptions, catalog: Catalog) {
    this.dir = join(options.dir, TRASH);
    this.#options = options;
    this.#catalog = catalog;
  }

  /** Whether space is about to become free. */
  get isPurging(): boolean {
    return this.#purges > 0;
  }

  async open(): Promise<void> {
    await mkdir(this.dir, { recursive: true, mode: 0o700 }).catch(unlessDiskFull);
    const entries = [];
    for (const name of await namesIn(this.dir)) {
      const entry = await readEntry(this.dir, name);
      if (entry !== undefined) entries.push(entry);
      else this.#options.logger.error("ignoring a corrupt entry of the trash", { path: join(this.dir, name) });
    }
    this.#entries = entries.sort((a, b) => a.removedAtMs - b.removedAtMs);
  }

  /** Oldest first. It is the same array until the trash changes. */
  list(): readonly Trashed[] {
    return this.#entries;
  }

  /** Throws NotFound. */
  find(id: string): Trashed {
    const entry = this.#entries.find((each) => each.id === id);
    if (entry === undefined) throw notFound('the volume is no longer in the trash: see "tsswarm trash ls"');
    return entry;
  }

  /** Moves a detached directory with a volume.json into the trash. It must be on the disk of the volumes. */
  async add(
    { parts, path: from, record, snapshot }: StoredVolume & Pick<Trashed, "parts" | "snapshot">,
    { attemptOf, cause, remover }: Disposal,
  ): Promise<Trashed> {
    const { clock, random } = this.#options;
    const fields = { id: newId(random), removedAtMs: Math.floor(clock.now()), attemptOf, cause, remover };
    const entry = {
      ...fields,
      ...(snapshot && { snapshot }),
      ...(parts && { parts }),
      record,
      path: join(this.dir, entryName(fields)),
    };
    await mkdir(this.dir, { recursive: true, mode: 0o700 });
    // A crash at the end of a restore leaves it.
    await rm(join(from, ORIGINAL_RECORD), { force: true });
    if (parts === undefined) await rm(join(from, PARTS_FILE), { force: true });
    await rename(from, entry.path);
    this.#set([...this.#entries, entry]);
    await Promise.all([syncDirectory(this.dir), syncDirectory(dirname(from))]).catch(unlessDiskFull);
    return entry;
  }

  /** Deletes the entry if it exists, and resolves once its space is free. */
  async purge(id: string, signal: AbortSignal): Promise<void> {
    const catalog = this.#catalog;
    const purge = async (): Promise<void> => {
      const entry = this.#entries.find((each) => each.id === id);
      if (entry === undefined) return;
      // A crash during a restore can leave it mounted.
      await (await catalog.backends.of(entry.record)).detach(entry, signal);
      if (await exists(entry.path)) await catalog.discard(entry.path);
      this.#drop(entry);
    };
    this.#purges += 1;
    try {
      await this.#lock.run(id, purge);
      await catalog.cleared();
    } finally {
      this.#purges -= 1;
      catalog.changed.raise();
    }
  }

  /**
   * `install` renames the entry's directory to `to`, or installs a copy of its snapshot.
   * If it fails before that, the entry stays. Throws NotFound.
   */
  restore(
    { id, to }: { readonly id: string; readonly to: string },
    install: (entry: Trashed) => Promise<void>,
  ): Promise<void> {
    return this.#lock.run(id, async () => {
      const entry = this.find(id);
      await link(join(entry.path, RECORD_FILE), join(entry.path, ORIGINAL_RECORD)).catch((error: unknown) => {
        if (!hasErrno(error, "EEXIST")) throw error;
      });
      try {
        await install(entry);
        if (entry.snapshot !== undefined) await this.#catalog.discard(entry.path);
      } finally {
        if (!(await exists(entry.path))) this.#drop(entry);
      }
      await rm(join(to, ORIGINAL_RECORD), { force: true });
    });
  }

  #drop(entry: Trashed): void {
    this.#set(this.#entries.filter((each) => each !== entry));
  }

  #set(entries: readonly Trashed[]): void {
    this.#entries = entries;
    this.#catalog.changed.raise();
  }
}
