// A node's build cache: tracks the records that builds are using, measures its size, and prunes it on request or when
// it exceeds its limit.

import { statfs } from "node:fs/promises";
import { join } from "node:path";
import { removeTree } from "../../../native/index.ts";
import { errorText } from "../../../proto/base/errors.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { BuildStore } from "../../image/store/build-store.ts";
import { directoryBytes } from "../../volume/size.ts";
import type { CachePruneOptions, CacheRecord, RemovedBuild } from "../types.ts";
import type { CacheRecords, RecordsOptions, StoredRecord } from "./records.ts";

const RECORDS_MAX = 10_000;
const DESCRIPTION_MAX = 200;
/** Default size limit, as a fraction of the disk. */
const DEFAULT_DISK_FRACTION = 0.1;

export interface CacheOptions extends RecordsOptions {
  readonly records: CacheRecords;
  readonly store: Pick<BuildStore, "inImages" | "release" | "sizeBytes">;
  /** Size limit for records that are not shared with an image. */
  readonly cacheBytes: number | undefined;
}

/** Protects the records that one build uses from pruning. */
export interface CacheUse extends AsyncDisposable {
  /** Stores the record and marks it as used by this build. */
  note(record: Omit<StoredRecord, "lastUsedAtMs" | "uses">): void;
}

export class BuildCache {
  readonly records: CacheRecords;
  readonly #options: CacheOptions;
  readonly #uses = new Set<Set<string>>();
  readonly #turns = new Map<string, { readonly slot: Semaphore; users: number }>();
  readonly #removals = new Map<string, Promise<void>>();
  readonly #unmeasured = new Set<string>();
  #measuring: Promise<void> = Promise.resolve();

  constructor(options: CacheOptions) {
    this.records = options.records;
    this.#options = options;
  }

  use(): CacheUse {
    const ids = new Set<string>();
    // All records of a build share one timestamp, so that later steps are evicted before the steps they depend on.
    const lastUsedAtMs = this.#options.clock.now();
    let hasGrown = false;
    this.#uses.add(ids);
    return {
      note: (record) => {
        const before = this.records.get(record.id);
        const uses = (before?.uses ?? 0) + (ids.has(record.id) ? 0 : 1);
        hasGrown ||= before?.createdAtMs !== record.createdAtMs;
        ids.add(record.id);
        this.records.put({ ...record, description: record.description.slice(0, DESCRIPTION_MAX), lastUsedAtMs, uses });
      },
      [Symbol.asyncDispose]: async () => {
        this.#uses.delete(ids);
        for (const id of ids) if (this.records.get(id)?.type === "exec.cachemount") this.#measureSoon(id);
        if (hasGrown) await this.#trim();
      },
    };
  }

  /** Runs one action at a time per key. Unlike with KeyedLock, a waiting caller can cancel. */
  async inTurn<T>(key: string, action: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const turn = this.#turns.get(key) ?? { slot: new Semaphore(1), users: 0 };
    this.#turns.set(key, turn);
    turn.users++;
    try {
      return await turn.slot.run(action, signal);
    } finally {
      if (--turn.users === 0) this.#turns.delete(key);
    }
  }

  /** Returns a cache mount's directory, after waiting for any prune that is still removing it. */
  async dirOf(id: string): Promise<string> {
    await this.#removals.get(id);
    return join(this.#options.dir, "mounts", id);
  }

  /** Resolves when the cache mounts that builds have used have been measured. */
  measured(): Promise<void> {
    return this.#measuring;
  }

  /** Returns the records in retention order: the last one is evicted first. */
  list(): readonly CacheRecord[] {
    const { store } = this.#options;
    const shared = store.inImages();
    return this.records
      .all()
      .map((record) => ({
        ...record,
        sizeBytes: record.layer === undefined ? record.sizeBytes : store.sizeBytes(record.layer),
        isShared: shared.has(record.layer?.chainId ?? ""),
        isInUse: this.#uses.values().some((ids) => ids.has(record.id)),
      }))
      .sort((one, other) => other.lastUsedAtMs - one.lastUsedAtMs || one.createdAtMs - other.createdAtMs);
  }

  prune({
    all,
    keepBytes = 0,
    matches = () => true,
    unusedForMs = 0,
  }: CachePruneOptions): Promise<readonly CacheRecord[]> {
    const untilMs = unusedForMs === 0 ? Infinity : this.#options.clock.now() - unusedForMs;
    let bytes = 0;
    return this.#remove((record) => {
      if (record.isShared && !all) return false;
      bytes += record.sizeBytes;
      return (keepBytes === 0 || bytes > keepBytes) && record.lastUsedAtMs <= untilMs && matches(record);
    });
  }

  /** A build's timestamp also finds the steps of its other stages. Cache mounts stay, because they do not pile up. */
  async forget(images: readonly RemovedBuild[]): Promise<void> {
    const shared = this.#options.store.inImages();
    const isOfThem = ({ lastUsedAtMs, layer }: StoredRecord): boolean =>
      layer !== undefined &&
      !shared.has(layer.chainId) &&
      images.some(({ cameAtMs, layers }) => lastUsedAtMs <= cameAtMs && layers.includes(layer.chainId));
    const builds = new Set(this.records.all().flatMap((record) => (isOfThem(record) ? record.lastUsedAtMs : [])));
    await this.#remove(
      ({ isShared, lastUsedAtMs, type }) => !isShared && type !== "exec.cachemount" && builds.has(lastUsedAtMs),
    );
  }

  /** Measures in the background, because a compiler cache can hold hundreds of thousands of files. */
  #measureSoon(id: string): void {
    if (this.#unmeasured.has(id)) return;
    this.#unmeasured.add(id);
    const measure = async (): Promise<void> => {
      this.#unmeasured.delete(id);
      const sizeBytes = await directoryBytes(await this.dirOf(id), new AbortController().signal);
      const record = this.records.get(id);
      if (record === undefined || record.sizeBytes === sizeBytes) return;
      this.records.put({ ...record, sizeBytes });
      await this.#trim();
    };
    this.#measuring = this.#measuring
      .then(measure)
      .catch((error: unknown) =>
        this.#options.logger.warn("failed to enforce the build cache size limit", { error: errorText(error) }),
      );
  }

  async #trim(): Promise<void> {
    const { blocks, bsize } = await statfs(join(this.#options.dir, ".."));
    let leftBytes = this.#options.cacheBytes ?? DEFAULT_DISK_FRACTION * blocks * bsize;
    await this.#remove(
      ({ isShared, sizeBytes }, index) => index >= RECORDS_MAX || (!isShared && (leftBytes -= sizeBytes) < 0),
    );
  }

  async #remove(shouldRemove: (record: CacheRecord, index: number) => boolean): Promise<readonly CacheRecord[]> {
    const removed = this.list().filter((record, index) => shouldRemove(record, index) && !record.isInUse);
    const layers = removed.flatMap(({ id }) => this.records.get(id)?.layer ?? []);
    for (const { id } of removed) this.records.delete(id);
    // Save the index first, so that a partly removed directory is never reused.
    const saved = this.records.save();
    const dirs = removed
      .filter(({ type }) => type === "exec.cachemount")
      .map(({ id }) => {
        const removal = Promise.all([this.dirOf(id), saved])
          .then(([path]) => removeTree(path))
          .finally(() => this.#removals.delete(id));
        this.#removals.set(id, removal);
        return removal;
      });
    await Promise.all([saved, ...dirs, ...(layers.length > 0 ? [this.#options.store.release(layers)] : [])]);
    return removed;
  }
}
