// The records of this node's volumes and their locks. It creates, changes and removes volume directories.
// Layout: <name>/ (record.ts), .users/ (users.ts), .removed/ (removals.ts), .staged/ (staging.ts), .trash/ (trash/),
// and .tmp/ (partly created or deleted volumes, emptied at startup). Volume names cannot start with a dot.
// Invariant: a volume's data is deleted only through `dispose`, which moves it to the trash unless it is exempt.

import { lstat, mkdir, readdir, rename } from "node:fs/promises";
import { join } from "node:path";
import { removeLargeTree } from "../../native/index.ts";
import { abortable } from "../../proto/base/abort.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { unlessDiskFull, wrapDiskFullError } from "../../proto/base/disk-full.ts";
import { syncDirectory } from "../../proto/base/durable.ts";
import { SwarmError, errnoOf, errorText, exhausted, notFound } from "../../proto/base/errors.ts";
import { KeyedLock } from "../../proto/base/keyed-lock.ts";
import type { Logger } from "../../proto/base/log.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import type { Random } from "../../proto/base/random.ts";
import { VOLUMES_MAX, VOLUME_DRIVER, checkVolumeName } from "../../proto/model/volume/volume.ts";
import type { VolumeBackends } from "./backends.ts";
import { exists } from "./content.ts";
import { isSpare } from "./copy-rules.ts";
import { EARLIER, type VolumeRecord, createVolumeDir, isAnonymous, readVolume, writeRecord } from "./record.ts";
import { VolumeRemovals } from "./removals.ts";
import type { Disposal } from "./trash/entry.ts";
import { NodeTrash } from "./trash/trash.ts";
import type { StoredVolume } from "./types.ts";

export const TMP = ".tmp";
export const REMOVED = ".removed";

export interface CatalogOptions {
  /** `<state>/volumes`. Nothing else writes there. */
  readonly dir: string;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Whether the node is in a cluster. Outside one, nothing could restore from the trash, so nothing is added. */
  readonly isMember?: () => boolean;
  readonly onChange?: (change: {
    readonly action: "create" | "destroy";
    readonly name: string;
    readonly driver: string;
  }) => void;
}

export interface RemovalRequest extends Pick<Disposal, "attemptOf" | "remover"> {
  /** A current copy of the same lineage is known to exist. */
  readonly hasSuccessor?: boolean;
  readonly skipsTrash?: boolean | undefined;
}

/** What becomes of a volume's data. Only `fateOf` decides that. */
export type Fate = Disposal | "deleted";

/** Methods that change a volume must be called under its lock. */
export class VolumeCatalog {
  readonly changed: Notifier = new Notifier();
  readonly removals: VolumeRemovals;
  readonly backends: VolumeBackends;
  readonly trash: NodeTrash;
  readonly #options: CatalogOptions;
  readonly #records = new Map<string, VolumeRecord>();
  readonly #lock = new KeyedLock();

  constructor(options: CatalogOptions, backends: VolumeBackends) {
    this.#options = options;
    this.backends = backends;
    this.trash = new NodeTrash(options, this);
    this.removals = new VolumeRemovals({
      dir: join(options.dir, REMOVED),
      discard: (path) => this.discard(path),
      cleared: () => this.cleared(),
    });
  }

  /** `recover` may put directories back before they are read. */
  async open(recover: () => Promise<void>): Promise<void> {
    const { dir, logger } = this.#options;
    await mkdir(dir, { recursive: true, mode: 0o700 });
    await mkdir(join(dir, TMP), { recursive: true, mode: 0o700 });
    for (const name of await readdir(join(dir, TMP))) this.#clear(join(dir, TMP, name));
    await this.trash.open();
    await recover();
    for (const name of await readdir(dir)) {
      if (name.startsWith(".")) continue;
      await this.reread(name);
      if (!this.#records.has(name)) logger.error("ignoring a volume whose volume.json is corrupt", { volume: name });
    }
    await this.removals.open((name) => this.get(name));
  }

  /** Detects volumes whose directory has disappeared or reappeared, such as when a disk is remounted. */
  async rescan(signal: AbortSignal): Promise<void> {
    const found = new Set((await readdir(this.#options.dir)).filter((name) => !name.startsWith(".")));
    const differing = [...found, ...this.#records.keys()].filter((name) => found.has(name) !== this.#records.has(name));
    for (const name of differing) await this.withLock(name, () => this.reread(name), signal);
  }

  async reread(name: string): Promise<void> {
    const record = await readVolume(this.path(name));
    if (record === "damaged" || record.name !== name) this.#records.delete(name);
    else if (!this.#records.has(name)) this.#records.set(name, record);
  }

  /** Runs `action` under the volume's lock. An aborted caller returns immediately, even if a disk or server hangs. */
  withLock<T>(name: string, action: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const turn = this.#lock.run(name, () => {
      signal.throwIfAborted();
      return action();
    });
    return abortable(turn, signal);
  }

  all(): readonly VolumeRecord[] {
    return [...this.#records.values()];
  }

  get(name: string): StoredVolume | undefined {
    const record = this.#records.get(name);
    return record === undefined ? undefined : { record, path: this.path(name) };
  }

  /** Throws NotFound. */
  find(name: string): StoredVolume {
    const volume = this.get(name);
    if (volume === undefined) throw notFound(`get ${name}: no such volume`);
    return volume;
  }

  path(name: string): string {
    return join(this.#options.dir, name);
  }

  temporary(): string {
    return join(this.#options.dir, TMP, Buffer.from(this.#options.random.bytes(8)).toString("hex"));
  }

  checkRoom(): void {
    if (this.#records.size < VOLUMES_MAX) return;
    throw exhausted(
      `this node has reached the limit of ${VOLUMES_MAX} volumes; remove some with "tsswarm volume prune"`,
    );
  }

  async create(fields: Omit<VolumeRecord, "createdAtMs">, signal: AbortSignal): Promise<StoredVolume> {
    const record = { ...fields, createdAtMs: this.#options.clock.now() };
    checkVolumeName(record.name);
    this.checkRoom();
    const backend = await this.backends.of(record);
    const path = this.path(record.name);
    const fill = (temporary: string): Promise<void> => backend.create({ record, path: temporary }, signal);
    try {
      await createVolumeDir(record, { path, temporary: this.temporary(), fill });
    } catch (error) {
      throw creationError(error, path);
    }
    await backend.open?.({ record, path }, signal).catch(async (error: unknown) => {
      await backend.detach({ record, path }, new AbortController().signal);
      await this.discard(path);
      throw error;
    });
    return this.adopt(record);
  }

  /** Registers a volume whose directory has been put in place. */
  adopt(record: VolumeRecord): StoredVolume {
    const { name } = record;
    const isNew = !this.#records.has(name);
    this.#records.set(name, record);
    this.removals.created(name);
    if (!isAnonymous(record)) this.changed.raise();
    if (isNew) this.#options.onChange?.({ action: "create", name, driver: record.driver ?? VOLUME_DRIVER });
    return { record, path: this.path(name) };
  }

  async save(record: VolumeRecord): Promise<StoredVolume> {
    const { path } = this.find(record.name);
    await writeRecord(path, record).catch((error: unknown) => {
      throw wrapDiskFullError(error, path);
    });
    return this.adopt(record);
  }

  /** Frees the volume's name immediately. Returns whether it went to the trash. */
  async remove(volume: StoredVolume, request: RemovalRequest, signal: AbortSignal): Promise<boolean> {
    const { path, record } = volume;
    const { name } = record;
    const backend = await this.backends.of(record);
    const fate = await this.fateOf(volume, { ...request, cause: "removed" }, signal);
    await backend.detach(volume, signal);
    await backend.remove?.(volume, signal);
    if (request.skipsTrash !== true) await this.displaceEarlier(path, request.remover);
    const onGone = (): void => {
      this.#records.delete(name);
      this.#options.onChange?.({ action: "destroy", name, driver: record.driver ?? VOLUME_DRIVER });
    };
    const dispose = (): Promise<void> => this.dispose(volume, fate);
    // A recorded removal gives up a home and lets a task start empty, which removing a spare copy must never do.
    // An anonymous volume and a plugin's have no home.
    if (isAnonymous(record) || isSpare(record) || record.driver !== undefined) await dispose().then(onGone);
    else await this.removals.remove({ name, path, dispose }, onGone);
    if (isAnonymous(record)) return fate !== "deleted";
    this.changed.raise();
    await syncDirectory(this.#options.dir).catch(unlessDiskFull);
    return fate !== "deleted";
  }

  /** Call it before the volume is detached. */
  async fateOf(volume: StoredVolume, request: Disposal & RemovalRequest, signal: AbortSignal): Promise<Fate> {
    const { attemptOf, cause, hasSuccessor = false, remover, skipsTrash } = request;
    if (skipsTrash === true || this.#options.isMember?.() !== true) return "deleted";
    const { isWorthKeeping } = await import("./trash/worth.ts");
    const backend = await this.backends.of(volume.record);
    return (await isWorthKeeping({ volume, backend, hasSuccessor }, signal))
      ? { attemptOf, cause, remover }
      : "deleted";
  }

  /** Frees the path of a detached volume. */
  async dispose(volume: StoredVolume, fate: Fate): Promise<void> {
    if (fate === "deleted") return this.discard(volume.path);
    await this.trash.add(volume, fate);
  }

  /** Disposes of a plain directory with a volume.json, whose data was displaced from a volume. */
  async displace(path: string, remover?: Disposal["remover"]): Promise<void> {
    const record = await readVolume(path);
    if (record === "damaged") return this.discard(path);
    const volume = { path, record };
    await this.dispose(volume, await this.fateOf(volume, { cause: "replaced", remover }, new AbortController().signal));
  }

  /** Call it before a volume's directory goes, because no other copy has the data from before a renewal (renew.ts). */
  async displaceEarlier(path: string, remover?: Disposal["remover"]): Promise<void> {
    // The files behind a symlink stay on their disk.
    if (!(await exists(join(path, EARLIER))) || !(await lstat(path)).isDirectory()) return;
    // It is older than the data that the removal's ID stands for.
    await this.displace(join(path, EARLIER), remover && { ...remover, removalId: "" });
  }

  /** Frees the path immediately, and deletes the files in the background. For a volume, use `dispose`. */
  async discard(path: string): Promise<void> {
    const rest = this.temporary();
    await rename(path, rest);
    this.#clear(rest);
  }

  /** Resolves once the files that were discarded so far have been deleted. */
  cleared(): Promise<void> {
    return this.#lock.run(TMP, () => Promise.resolve());
  }

  /** Deletes directories in the background, one at a time, because it can take long. */
  #clear(path: string): void {
    this.#lock
      .run(TMP, () => removeLargeTree(path))
      .catch((error: unknown) => {
        this.#options.logger.warn("failed to delete a removed volume's files; will retry at the next daemon start", {
          path,
          error: errorText(error),
        });
      });
  }
}

export function creationError(error: unknown, path: string): unknown {
  const code = errnoOf(error);
  if (code !== "ENOTEMPTY" && code !== "EEXIST") return wrapDiskFullError(error, path);
  return new SwarmError(
    "FailedPrecondition",
    `${path} exists but is not a valid volume: its volume.json is corrupt; move the directory away or repair the file`,
    { cause: error },
  );
}
