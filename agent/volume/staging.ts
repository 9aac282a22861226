// Copies that are being received, in .staged/<id>, and the renames that install one as a volume. While a volume is being
// replaced it waits in .staged/<id>.old, so that a crash leaves either the old or the new one.

import { mkdir, readFile, rename, rm, statfs } from "node:fs/promises";
import { basename, dirname, join } from "node:path";
import type { Clock } from "../../proto/base/clock.ts";
import { isDiskFull, wrapDiskFullError } from "../../proto/base/disk-full.ts";
import { syncDirectory, writeAtomic } from "../../proto/base/durable.ts";
import { invalid, preconditionError } from "../../proto/base/errors.ts";
import { KeyedLock } from "../../proto/base/keyed-lock.ts";
import { namesIn } from "../../proto/base/optional-files.ts";
import { checkVolumeName } from "../../proto/model/volume/volume.ts";
import { isExternal } from "./backends.ts";
import { type Fate, type VolumeCatalog, creationError } from "./catalog.ts";
import { exists, isEmpty } from "./content.ts";
import { EARLIER, type VolumeRecord, createVolumeDir, readVolume, writeRecord } from "./record.ts";
import { checkSpace } from "../../proto/base/disk-space.ts";
import type { Disposal } from "./trash/entry.ts";
import { withPurgeHint } from "./trash/hint.ts";
import type { StagedElsewhere, StoredVolume, VolumeStaging, VolumeTemplate } from "./types.ts";

export const STAGED = ".staged";
/** The IDs of the service and of the renewal that the data belongs to, separated by a space. */
export const RENEWAL_LABEL = "tsswarm.anonymous.renewal";
/** In a staged copy: its data is in the file system of the volume that it replaces (btrfs/in-place/). */
export const IN_POOL = "in-pool";
const COMPLETE = "complete";
const IN_PLACE = "in place";
const IN_TRASH = "in trash ";
const OLD = ".old";
const ID = /^[a-zA-Z0-9][\w.-]{0,199}$/;

export interface CompleteCopy extends StoredVolume, StagedElsewhere {}

interface Installation extends Pick<Disposal, "remover"> {
  /**
   * For the volume that it replaces. "staged" makes that the staged copy, which lasts as long as a job names it. The
   * default suits only a copy that has all of the volume's data.
   */
  readonly old?: Fate | "staged";
  /** The directory to install, if it is not the staged copy's. */
  readonly from?: string;
}

export class StagedCopies implements VolumeStaging {
  readonly #dir: string;
  readonly #catalog: VolumeCatalog;
  readonly #clock: Clock;
  /** By ID. Taken after the volume's lock, never before. */
  readonly #lock = new KeyedLock();
  /** The IDs that `createVolume` is using. No job names them. */
  readonly #creating = new Set<string>();

  constructor(catalog: VolumeCatalog, clock: Clock) {
    this.#dir = catalog.path(STAGED);
    this.#catalog = catalog;
    this.#clock = clock;
  }

  /** Puts back each volume whose replacement was interrupted. */
  async open(): Promise<void> {
    await mkdir(this.#dir, { recursive: true, mode: 0o700 }).catch((error: unknown) => {
      // The daemon must start on a full disk. `staged` creates the directory too.
      if (!isDiskFull(error)) throw error;
    });
    for (const entry of (await namesIn(this.#dir)).filter((each) => each.endsWith(OLD))) {
      const old = join(this.#dir, entry);
      const record = await readVolume(old);
      if (record === "damaged") continue;
      const path = this.#catalog.path(record.name);
      const earlier = join(path, EARLIER);
      if (!(await exists(path))) await rename(old, path);
      else if ((await exists(earlier)) && (await isEmpty(earlier))) await rename(old, earlier);
      else await this.#catalog.dispose({ record, path: old }, { cause: "replaced" });
    }
  }

  async staged(id: string, { createdAtMs, labels, name, options }: VolumeTemplate): Promise<StoredVolume> {
    const path = this.#path(id);
    checkVolumeName(name);
    // Options from another node or a backup must not mount a path of this host.
    if (isExternal({ options }) || Object.hasOwn(options, "device"))
      throw invalid(`cannot receive volume ${name}: it has options that mount other storage`);
    const record = { name, labels, options, createdAtMs: createdAtMs ?? this.#clock.now(), containerId: "" };
    const prepare = async (): Promise<void> => {
      await mkdir(this.#dir, { recursive: true, mode: 0o700 });
      if (!(await exists(path))) return createVolumeDir(record, { path, temporary: this.temporary() });
      for (const marker of [COMPLETE, IN_POOL]) await rm(join(path, marker), { force: true });
      await writeRecord(path, record);
    };
    await this.#lock.run(id, prepare).catch((error: unknown) => {
      throw wrapDiskFullError(error, path);
    });
    return { record, path };
  }

  async complete(id: string, { inPlace = false, trashEntryId }: StagedElsewhere = {}): Promise<void> {
    const path = this.#path(id);
    const content = trashEntryId !== undefined ? IN_TRASH + trashEntryId : inPlace ? IN_PLACE : "";
    await this.#lock
      .run(id, () => writeAtomic(join(path, COMPLETE), content, { sync: true }))
      .catch((error: unknown) => {
        throw wrapDiskFullError(error, path);
      });
  }

  has(id: string): Promise<boolean> {
    return exists(this.#path(id));
  }

  isComplete(id: string): Promise<boolean> {
    return exists(join(this.#path(id), COMPLETE));
  }

  async keepOnly(ids: ReadonlySet<string>, signal: AbortSignal): Promise<void> {
    for (const id of await namesIn(this.#dir))
      if (!ids.has(id) && !this.#creating.has(id) && !id.endsWith(OLD)) await this.#remove(id, signal);
  }

  remove(id: string, signal: AbortSignal): Promise<void> {
    return this.#remove(basename(this.#path(id)), signal);
  }

  async checkSpace(needBytes: number, what: string): Promise<void> {
    const check = async (): Promise<void> => checkSpace(await statfs(dirname(this.#dir)), { needBytes, what });
    // A job that is repeated after a crash may need the space of its first attempt, which is still being deleted.
    await check()
      .catch(() => this.#catalog.cleared().then(check))
      .catch((error: unknown) => {
        throw withPurgeHint(this.#catalog.trash, error);
      });
  }

  temporary(): string {
    return this.#catalog.temporary();
  }

  /** Calls `use` with the staged copy, which nothing changes meanwhile. Throws unless it is complete. */
  withComplete<T>(
    of: { readonly id: string; readonly name: string },
    use: (copy: CompleteCopy) => Promise<T>,
  ): Promise<T> {
    return this.#lock.run(of.id, async () => {
      const path = this.#path(of.id);
      const record = await readVolume(path);
      if (record === "damaged" || record.name !== of.name || !(await this.isComplete(of.id)))
        throw preconditionError(`the received copy of volume ${of.name} is missing or incomplete on this node`);
      const content = await readFile(join(path, COMPLETE), "utf8");
      const trashEntryId = content.startsWith(IN_TRASH) ? content.slice(IN_TRASH.length) : undefined;
      return use({ record, path, inPlace: content === IN_PLACE, trashEntryId });
    });
  }

  /** Creates a volume from the copy that `stage` makes. The caller holds the lock of the volume, which must not exist. */
  async createVolume(stage: (id: string) => Promise<StoredVolume>, signal: AbortSignal): Promise<StoredVolume> {
    this.#catalog.checkRoom();
    const id = basename(this.temporary());
    this.#creating.add(id);
    try {
      const staged = await stage(id);
      await (await this.#catalog.backends.of(staged.record)).detach(staged, signal);
      await this.install(staged, staged.record);
      return this.#catalog.find(staged.record.name);
    } finally {
      this.#creating.delete(id);
      await this.remove(id, new AbortController().signal);
    }
  }

  /** Makes the staged copy the volume, with that record. The caller holds both locks and has detached both copies. */
  async install(
    staged: StoredVolume,
    record: VolumeRecord,
    { from = staged.path, old: fate = "deleted", remover }: Installation = {},
  ): Promise<void> {
    const catalog = this.#catalog;
    const path = catalog.path(record.name);
    const old = `${staged.path}${OLD}`;
    const replaced = catalog.get(record.name)?.record;
    const replaces = replaced !== undefined;
    if (replaces) await catalog.displaceEarlier(path, remover);
    try {
      await writeRecord(from, record);
      if (replaces) await rename(path, old);
      await rename(from, path).catch(async (error: unknown) => {
        if (replaces) await rename(old, path);
        throw error;
      });
    } catch (error) {
      throw creationError(error, path);
    }
    try {
      await Promise.all([...new Set([dirname(path), dirname(from), this.#dir])].map((dir) => syncDirectory(dir)));
    } finally {
      catalog.adopt(record);
    }
    if (replaces)
      await (fate === "staged" ? rename(old, staged.path) : catalog.dispose({ record: replaced, path: old }, fate));
    await rm(join(path, COMPLETE), { force: true });
  }

  /**
   * Exchanges a volume with its earlier copy, which gets that record. The caller holds the volume's lock. An empty
   * directory in the incoming copy tells `open` where the outgoing one belongs.
   */
  async exchange(record: VolumeRecord): Promise<void> {
    const path = this.#catalog.path(record.name);
    const earlier = join(path, EARLIER);
    const old = join(this.#dir, basename(this.temporary()) + OLD);
    await mkdir(this.#dir, { recursive: true, mode: 0o700 });
    await mkdir(join(earlier, EARLIER), { recursive: true });
    await writeRecord(earlier, record);
    await rename(path, old);
    await rename(join(old, EARLIER), path).catch(async (error: unknown) => {
      await rename(old, path);
      throw error;
    });
    this.#catalog.adopt(record);
    await rename(old, earlier);
    await Promise.all([path, dirname(path), this.#dir].map((dir) => syncDirectory(dir)));
  }

  #remove(entry: string, signal: AbortSignal): Promise<void> {
    const path = join(this.#dir, entry);
    return this.#lock.run(entry, async () => {
      if (!(await exists(path))) return;
      const record = await readVolume(path);
      if (record !== "damaged") await (await this.#catalog.backends.of(record)).detach({ record, path }, signal);
      await this.#catalog.discard(path);
    });
  }

  #path(id: string): string {
    if (!ID.test(id) || id.endsWith(OLD)) throw invalid(`invalid staged copy ID ${JSON.stringify(id.slice(0, 200))}`);
    return join(this.#dir, id);
  }
}
