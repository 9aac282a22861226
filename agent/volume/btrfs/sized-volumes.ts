// The backend of volumes with a size. Each is a btrfs file system (pool.ts) that stays mounted for as long as the volume
// exists. Its directory has two marker files besides: "new" until its live subvolume has been created, and "replicated"
// once another node may have a replica.

import { rename, rm } from "node:fs/promises";
import { join } from "node:path";
import { defined } from "../../../proto/base/assert.ts";
import { syncDirectory, writeAtomic } from "../../../proto/base/durable.ts";
import { unavailable } from "../../../proto/base/errors.ts";
import type { VolumeDisk } from "../../../proto/gen/volumes.ts";
import { type SizedOptions, hasGrowthOption, sizedOptions } from "../../../proto/model/volume/sized.ts";
import type { Filled, Filling } from "../backup/room.ts";
import { exists, isEmpty } from "../content.ts";
import { checkMountable, isSpare } from "../copy-rules.ts";
import { DATA, type VolumeRecord, copyOf } from "../record.ts";
import { withPurgeHint } from "../trash/hint.ts";
import type { InPlaceInstall, StoredVolume, VolumeBackend, WithSnapshot } from "../types.ts";
import { listHistory } from "./history/entries.ts";
import { dropAfterFailover } from "./history/superseded.ts";
import { IMAGE, createImage, imageBytes, isMountPoint, poolOf, spaceOf } from "./image.ts";
import { settleNext } from "./in-place/next.ts";
import { createLive, deleteLive, keepLive, promote, snapshotLive } from "./live.ts";
import { Pool } from "./pool.ts";
import { Sender } from "./sender.ts";
import { accept, applyChoice } from "./sets/choices.ts";
import { idOf } from "./snapshots.ts";
import { dataIn } from "./subvolumes.ts";
import type { SizedDeps } from "./types.ts";

const KEPT_REPORTED_MAX = 8;
const NEW = "new";
const REPLICATED = "replicated";

export class SizedVolumes implements VolumeBackend {
  readonly isMounted = true;
  readonly deps: SizedDeps;
  /** Called whenever a home that grows by itself is opened. */
  watchGrowth: ((pool: Pool, name: string) => void) | undefined;
  /** By directory. */
  readonly #pools = new Map<string, Pool>();
  readonly #senders = new Map<string, { readonly sender: Sender; readonly stop: AbortController }>();

  constructor(deps: SizedDeps) {
    this.deps = deps;
  }

  /** Nothing is mounted yet, because the directory is deleted without further ado if the daemon crashes. */
  async create(volume: StoredVolume, signal: AbortSignal): Promise<void> {
    await this.#createImage(volume, signal);
    if (!isSpare(volume.record)) await writeAtomic(join(volume.path, NEW), "", { sync: true });
  }

  async open(volume: StoredVolume, signal: AbortSignal): Promise<void> {
    const pool = await this.pool(volume, signal);
    await settleNext(pool, volume.record, signal);
    // A crash can leave one with older data, which would count as the copy's own once the replica is retired.
    if (copyOf(volume.record).state === "replica") await deleteLive(pool, signal);
    if (isSpare(volume.record)) return applyChoice(pool, signal);
    if (await exists(join(volume.path, NEW))) {
      if (!(await pool.hasLive())) await createLive(pool, signal);
      await rm(join(volume.path, NEW));
      await syncDirectory(volume.path);
    }
    await pool.mountData(signal);
    await this.sender(volume, signal);
    if (hasGrowthOption(volume.record.options)) this.watchGrowth?.(pool, volume.record.name);
  }

  mount(volume: StoredVolume, signal: AbortSignal): Promise<void> {
    return this.open(volume, signal);
  }

  unmount(): Promise<void> {
    return Promise.resolve();
  }

  async detach({ path, record }: StoredVolume, signal: AbortSignal): Promise<void> {
    this.#stopSending(path);
    await (this.#pools.get(path) ?? new Pool(path, record.name, this.deps)).detach(signal);
    this.#pools.delete(path);
  }

  async activate(volume: StoredVolume, signal: AbortSignal, how?: { readonly isMoved: boolean }): Promise<void> {
    if (await exists(join(volume.path, NEW))) await this.open(volume, signal);
    const pool = await this.pool(volume, signal);
    if (isSpare(volume.record)) await pool.interrupt("the copy is being activated");
    await settleNext(pool, volume.record, signal);
    await applyChoice(pool, signal);
    // The source is sealed, so whatever has arrived since the final pass has the same data.
    const last = (await pool.snapshots()).at(-1);
    if (how?.isMoved === true && last?.kind === "pending") await pool.editing.run(() => accept(pool, last), signal);
    await promote(pool, volume.record, signal);
  }

  async retire(volume: StoredVolume, signal: AbortSignal): Promise<void> {
    const { diverged = false, epoch } = copyOf(volume.record);
    const pool = await this.pool(volume, signal);
    this.#stopSending(volume.path);
    await settleNext(pool, volume.record, signal);
    if (diverged) await keepLive(pool, { epoch, createdAtMs: this.deps.clock.now() }, signal);
    else await pool.unmountData(signal);
    await dropAfterFailover(pool, volume.record, signal);
  }

  async hasKept(volume: StoredVolume, signal: AbortSignal): Promise<boolean> {
    return (await (await this.pool(volume, signal)).snapshots()).some(({ kind }) => kind === "kept");
  }

  async hasPast(volume: StoredVolume, signal: AbortSignal): Promise<boolean> {
    const pool = await this.pool(volume, signal);
    for (const { dir } of [...(await pool.snapshots()), ...(await listHistory(pool))])
      if (!(await isEmpty(dataIn(dir)))) return true;
    return false;
  }

  /** Includes the snapshots. */
  async sizeBytes({ path }: StoredVolume): Promise<number> {
    return (await isMountPoint(poolOf(path))) ? (await spaceOf(path)).usedBytes : 0;
  }

  async hasData({ path, record }: StoredVolume): Promise<boolean> {
    if (await exists(join(path, NEW))) return false;
    const { replicatedAtMs, state } = copyOf(record);
    if (state === "replica") return replicatedAtMs !== undefined;
    const data = join(path, DATA);
    // What cannot be seen counts as data.
    return !((await isEmpty(data).catch(() => false)) && (await isMountPoint(data)));
  }

  async describe({ path, record }: StoredVolume): Promise<Partial<VolumeDisk>> {
    const { replicatedAtMs = 0, state } = copyOf(record);
    const growthObstacle = this.#pools.get(path)?.growthObstacle;
    const willGrow = hasGrowthOption(record.options) && growthObstacle === undefined;
    const nearlyFull = !isSpare(record) && (await this.#pools.get(path)?.isNearlyFull()) === true && !willGrow;
    // The pool may not be mounted, and one broken volume must not fail the node's whole report.
    const snapshots = await this.#pools
      .get(path)
      ?.snapshots()
      .catch(() => undefined);
    const kept = snapshots?.filter(({ kind }) => kind === "kept").slice(-KEPT_REPORTED_MAX);
    return {
      ...optionsOf(record),
      replicatedAtMs: state === "replica" ? replicatedAtMs : 0,
      ...(nearlyFull && { nearlyFull }),
      ...(nearlyFull && growthObstacle !== undefined && { growthObstacle }),
      ...(kept && { kept: { ids: Object.fromEntries(kept.map((each) => [each.epoch, idOf(each)])) } }),
    };
  }

  /** Mounts the file system of a volume, whose lock must be held, or of a staged copy. */
  async pool({ path, record }: StoredVolume, signal: AbortSignal): Promise<Pool> {
    const pool = this.#pools.get(path) ?? new Pool(path, record.name, this.deps);
    this.#pools.set(path, pool);
    pool.capacityBytes = optionsOf(record).capacityBytes;
    await pool.attach(signal);
    return pool;
  }

  /** Returns undefined unless the volume has a size and its file system is mounted. */
  attached({ path }: StoredVolume): Pool | undefined {
    const pool = this.#pools.get(path);
    return pool?.isAttached === true ? pool : undefined;
  }

  /** The copy must be the home, and its lock must be held. */
  async sender(volume: StoredVolume, signal: AbortSignal): Promise<Sender> {
    const found = this.#senders.get(volume.path);
    if (found !== undefined) return found.sender;
    const stop = new AbortController();
    const sender = new Sender(await this.pool(volume, signal), this.deps, stop.signal);
    await sender.inherit(optionsOf(volume.record).replicaIntervalMs);
    this.#senders.set(volume.path, { sender, stop });
    return sender;
  }

  /** Gives a staged copy its file system, unless it has one from an earlier attempt. */
  async stagedPool(staged: StoredVolume, signal: AbortSignal): Promise<Pool> {
    if (!(await exists(join(staged.path, IMAGE)))) await this.#createImage(staged, signal);
    const pool = await this.pool(staged, signal);
    const { capacityBytes } = optionsOf(staged.record);
    if ((await imageBytes(staged.path)) < capacityBytes) await pool.grow(capacityBytes, signal);
    return pool;
  }

  /** Empties a staged copy, and returns the directory to fill. Sync that directory's file system before `complete`. */
  async emptyStaged(staged: StoredVolume, signal: AbortSignal): Promise<string> {
    // Deleting the subvolume instead would free its space only later.
    await this.detach(staged, signal);
    await rm(join(staged.path, IMAGE), { force: true });
    const pool = await this.stagedPool(staged, signal);
    await createLive(pool, signal);
    await pool.mountData(signal);
    return join(staged.path, DATA);
  }

  async fillInPlace(filling: Filling, signal: AbortSignal): Promise<Filled | undefined> {
    return (await import("./in-place/stage.ts")).fillInPlace(this, filling, signal);
  }

  readonly installInPlace = async (install: InPlaceInstall, signal: AbortSignal): Promise<void> => {
    // The replicas follow with the new epoch, from the snapshots that the next sender inherits.
    this.#stopSending(install.volume.path);
    await (await import("./in-place/install.ts")).installInPlace(this, install, signal);
  };

  readonly withSnapshot: WithSnapshot = (name, read, signal) => {
    const { copies } = this.deps;
    const use = async (): ReturnType<typeof read> => {
      const open = async (): Promise<Pool> => {
        const volume = copies.find(name);
        if (isSpare(volume.record)) checkMountable(volume.record);
        await this.open(volume, signal);
        return this.pool(volume, signal);
      };
      const pool = await copies.locked(name, open, signal);
      return pool.withTemporary(async (dir) => {
        await snapshotLive(pool, dir, signal);
        return read(dataIn(dir));
      }, signal);
    };
    return copies.pinned({ name, reason: "a backup" }, use, signal);
  };

  async isReplicated({ path, record }: StoredVolume): Promise<boolean> {
    return (copyOf(record).lineage !== "" && optionsOf(record).replicas > 1) || exists(join(path, REPLICATED));
  }

  /** A service's options can ask for replicas that the record does not show. */
  async markReplicated({ path }: StoredVolume): Promise<void> {
    if (!(await exists(join(path, REPLICATED)))) await writeAtomic(join(path, REPLICATED), "", { sync: true });
  }

  async #createImage({ path, record }: StoredVolume, signal: AbortSignal): Promise<void> {
    const { capacityBytes } = optionsOf(record);
    const partial = join(path, `${IMAGE}.tmp`);
    try {
      await rm(partial, { force: true });
      await createImage(partial, { name: record.name, sizeBytes: capacityBytes }, signal);
    } catch (error) {
      await rm(partial, { force: true });
      throw withPurgeHint(this.deps.trash, error);
    }
    await rename(partial, join(path, IMAGE));
    await syncDirectory(path);
  }

  #stopSending(path: string): void {
    this.#senders.get(path)?.stop.abort(unavailable("the copy is no longer the current one"));
    this.#senders.delete(path);
  }
}

/** Throws InvalidArgument for invalid options. */
export function optionsOf({ options }: Pick<VolumeRecord, "options">): SizedOptions {
  return defined(sizedOptions(options), "the options of a volume with a size");
}
