// The build cache of a node: what builds are using of it, how large it is, and what goes when it is pruned or too large.

import { statfs } from "node:fs/promises";
import { join } from "node:path";
import { removeTree } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { Slots } from "../../../proto/base/slots.ts";
import type { BuildStore } from "../../image/build-store.ts";
import type { CachePruning, CacheRecord } from "../types.ts";
import type { CacheRecords, StoredRecord } from "./records.ts";

const RECORDS_MAX = 10_000;
const DESCRIPTION_MAX = 200;
/** Of the disk, unless the operator says otherwise. */
const USUAL_SHARE = 0.1;

export interface CacheOptions {
  /** `<state>/build` */
  readonly dir: string;
  readonly records: CacheRecords;
  readonly store: Pick<BuildStore, "inImages" | "release" | "sizeBytes">;
  readonly clock: Clock;
  /** For what no image shares. */
  readonly cacheBytes: number | undefined;
}

/** One build's hold on records. */
export interface CacheUse extends AsyncDisposable {
  /** Keeps it as used now. */
  note(record: Omit<StoredRecord, "lastUsedAtMs" | "uses">): void;
}

export class BuildCache {
  readonly records: CacheRecords;
  readonly #options: CacheOptions;
  readonly #uses = new Set<Set<string>>();
  readonly #turns = new Map<string, { readonly slot: Slots; users: number }>();
  readonly #removals = new Map<string, Promise<void>>();

  constructor(options: CacheOptions) {
    this.records = options.records;
    this.#options = options;
  }

  use(): CacheUse {
    const ids = new Set<string>();
    // One time for all: of a build's steps the later go first, which are useless without the earlier.
    const lastUsedAtMs = this.#options.clock.now();
    let hasGrown = false;
    this.#uses.add(ids);
    return {
      note: (record) => {
        const before = this.records.get(record.id);
        const uses = (before?.uses ?? 0) + (ids.has(record.id) ? 0 : 1);
        hasGrown ||= before?.createdAtMs !== record.createdAtMs || before.sizeBytes !== record.sizeBytes;
        ids.add(record.id);
        this.records.put({ ...record, description: record.description.slice(0, DESCRIPTION_MAX), lastUsedAtMs, uses });
      },
      [Symbol.asyncDispose]: async () => {
        this.#uses.delete(ids);
        if (hasGrown) await this.#trim();
      },
    };
  }

  /** One at a time for each key. Unlike with a KeyedLock, who waits can give up. */
  async inTurn<T>(key: string, action: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const turn = this.#turns.get(key) ?? { slot: new Slots(1), users: 0 };
    this.#turns.set(key, turn);
    turn.users++;
    try {
      return await turn.slot.run(action, signal);
    } finally {
      if (--turn.users === 0) this.#turns.delete(key);
    }
  }

  /** Of a cache mount, once nothing is left there of one that was pruned. */
  async folder(id: string): Promise<string> {
    await this.#removals.get(id);
    return join(this.#options.dir, "mounts", id);
  }

  /** What is most worth keeping comes first. */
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

  prune({ all, keepBytes = 0, matches = () => true, unusedForMs = 0 }: CachePruning): Promise<readonly CacheRecord[]> {
    const untilMs = unusedForMs === 0 ? Infinity : this.#options.clock.now() - unusedForMs;
    let bytes = 0;
    return this.#remove((record) => {
      if (record.isShared && !all) return false;
      bytes += record.sizeBytes;
      return (keepBytes === 0 || bytes > keepBytes) && record.lastUsedAtMs <= untilMs && matches(record);
    });
  }

  async #trim(): Promise<void> {
    const { blocks, bsize } = await statfs(join(this.#options.dir, ".."));
    let leftBytes = this.#options.cacheBytes ?? USUAL_SHARE * blocks * bsize;
    await this.#remove(
      ({ isShared, sizeBytes }, place) => place >= RECORDS_MAX || (!isShared && (leftBytes -= sizeBytes) < 0),
    );
  }

  async #remove(goes: (record: CacheRecord, place: number) => boolean): Promise<readonly CacheRecord[]> {
    const gone = this.list().filter((record, place) => goes(record, place) && !record.isInUse);
    const layers = gone.flatMap(({ id }) => this.records.get(id)?.layer ?? []);
    for (const { id } of gone) this.records.delete(id);
    // The index first: a folder that is half removed must not be found again.
    const saved = this.records.save();
    const folders = gone
      .filter(({ type }) => type === "exec.cachemount")
      .map(({ id }) => {
        const removal = Promise.all([this.folder(id), saved])
          .then(([path]) => removeTree(path))
          .finally(() => this.#removals.delete(id));
        this.#removals.set(id, removal);
        return removal;
      });
    await Promise.all([saved, ...folders, ...(layers.length > 0 ? [this.#options.store.release(layers)] : [])]);
    return gone;
  }
}
