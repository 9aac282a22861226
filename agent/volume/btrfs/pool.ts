// One volume's mounted btrfs file system, and the work that is running on it.
// Layout: live/data (what containers write to), snapshots/<name>/data (snapshots.ts), history/<name>/data
// (history/entries.ts), and tmp/<random>/data (whatever is incomplete or only needed for now).
// Invariant: nothing leaves tmp/ before it is complete, and nothing is deleted outside it.

import { mkdir, readdir, rename, statfs } from "node:fs/promises";
import { join, relative } from "node:path";
import { VolumeTool } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { isDiskFull, isNearlyFull } from "../../../proto/base/disk-full.ts";
import { errorText, isSwarmError, unavailable } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { Semaphore } from "../../../proto/base/semaphore.ts";
import type { GrowthObstacle } from "../../../proto/gen/volume-growth.ts";
import { DATA, type PendingGrowth } from "../record.ts";
import { ReplicaRoom } from "./auto/replica-room.ts";
import {
  attachImage,
  growImage,
  imageBytes,
  isMountPoint,
  poolOf,
  reserveMetadata,
  shrinkImage,
  syncPool,
  sysfsOf,
  trimImage,
} from "./image.ts";
import { type Snapshot, type SnapshotInfo, listSnapshots, snapshotIn } from "./snapshots.ts";
import { SUBVOLUME, deleteSubvolume, hasSubvolume } from "./subvolumes.ts";

export interface PoolDeps {
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

const LIVE = "live";
const DETACHING = "the volume is being removed or replaced";
/** The mount point in a temporary directory. */
const MOUNTED = "mounted";
const MS_NOATIME = 1 << 10;
const CLEAN_MS_MAX = 600_000;
/** A full volume grows beyond its size in steps of this much or of one percent, for the metadata of snapshots. */
const RESERVE_STEP_BYTES = 32 * 2 ** 20;
const RESERVE_STEPS_MAX = 4;

export class Pool {
  /** The volume's directory. */
  readonly dir: string;
  readonly root: string;
  readonly live: string;
  /** Held while snapshots are chosen, added or deleted. */
  readonly editing: Semaphore = new Semaphore(1);
  /** Held while a snapshot is received. */
  readonly receiving: Semaphore = new Semaphore(1);
  /** The volume's size. The file can be larger. */
  capacityBytes = 0;
  /** The room beyond that size for what restores have staged or replaced (in-place/room.ts). */
  lentBytes = 0;
  /** Present while the volume grows by itself (auto/). It never rejects. */
  growth: Promise<void> | undefined;
  /** Set while it needs to grow by itself and cannot. */
  growthObstacle: GrowthObstacle | undefined;
  readonly replicaRoom: ReplicaRoom = new ReplicaRoom();
  /** Its directory in /sys/fs/btrfs, once it is attached. */
  sysfs = "";
  readonly #name: string;
  readonly #deps: PoolDeps;
  readonly #resizing = new Semaphore(1);
  readonly #work = new Map<AbortController, Promise<unknown>>();
  #device: string | undefined;
  /** The size that was last asked for, which includes room that a replica has borrowed, but no reserve. */
  #wantedBytes = 0;
  #isNearlyFull = false;
  #isDetaching = false;

  constructor(dir: string, name: string, deps: PoolDeps) {
    this.#name = name;
    this.dir = dir;
    this.root = poolOf(dir);
    this.live = join(this.root, LIVE);
    this.#deps = deps;
  }

  /** Mounts the file system. The first call also cleans up after a crash. Calls must not overlap. */
  async attach(signal: AbortSignal): Promise<string> {
    this.#isDetaching = false;
    if (this.#device !== undefined && (await isMountPoint(this.root))) return this.#device;
    const device = await attachImage(this.dir, signal);
    for (const name of ["snapshots", "tmp"]) await mkdir(join(this.root, name), { recursive: true, mode: 0o700 });
    for (const name of await readdir(join(this.root, "tmp"))) await this.#clean(join(this.root, "tmp", name));
    this.sysfs = await sysfsOf(device);
    await reserveMetadata(this, signal);
    this.#device = device;
    return device;
  }

  get isAttached(): boolean {
    return this.#device !== undefined && !this.#isDetaching;
  }

  /** Mounts the live subvolume, and nothing else of the file system, on `_data`. */
  mountData(signal: AbortSignal): Promise<void> {
    return this.#mount({ dir: this.live, target: join(this.dir, DATA) }, signal);
  }

  /** Mounts the subvolume in a directory of `withTemporary` for a container, because the top level forbids programs. */
  async mountTemporary(dir: string, signal: AbortSignal): Promise<string> {
    const target = join(dir, MOUNTED);
    await mkdir(target);
    await this.#mount({ dir, target }, signal);
    return target;
  }

  unmountData(signal: AbortSignal): Promise<void> {
    return this.#unmount(join(this.dir, DATA), signal);
  }

  /** The kernel frees the loop device with the last mount. */
  async detach(signal: AbortSignal): Promise<void> {
    this.#isDetaching = true;
    await this.interrupt(DETACHING);
    await this.unmountData(signal);
    await this.#unmount(this.root, signal);
    this.#device = undefined;
  }

  /** Runs work that `interrupt` can stop. */
  async use<T>(action: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
    const stop = new AbortController();
    const work = action(AbortSignal.any([signal, stop.signal]));
    this.#work.set(stop, work);
    try {
      return await work;
    } finally {
      this.#work.delete(stop);
    }
  }

  /** Like `use`, for work that starts without the volume's lock, and so may come after `detach`. */
  useAttached<T>(action: (signal: AbortSignal) => Promise<T>, signal: AbortSignal): Promise<T> {
    return this.isAttached ? this.use(action, signal) : Promise.reject(unavailable(DETACHING));
  }

  /** Stops all work, and waits for its processes to exit. */
  async interrupt(reason: string): Promise<void> {
    for (const stop of this.#work.keys()) stop.abort(unavailable(reason));
    await Promise.allSettled(this.#work.values());
  }

  /** Calls `action` with an empty directory, and deletes it afterwards unless it was moved. */
  async withTemporary<T>(action: (dir: string) => Promise<T>, signal: AbortSignal): Promise<T> {
    const dir = this.#temporary();
    await this.withReserve(() => mkdir(dir, { mode: 0o700 }), signal);
    try {
      return await action(dir);
    } finally {
      await this.#clean(dir);
    }
  }

  /** Runs `action`, and once more with some extra space if data has taken all that metadata needs. */
  async withReserve<T>(action: () => Promise<T>, signal: AbortSignal): Promise<T> {
    try {
      return await action();
    } catch (error) {
      const stepBytes = Math.max(RESERVE_STEP_BYTES, Math.floor(this.capacityBytes / 100));
      const sizeBytes = (await imageBytes(this.dir)) + stepBytes;
      const limitBytes =
        Math.max(this.capacityBytes + this.lentBytes, this.#wantedBytes) + stepBytes * RESERVE_STEPS_MAX;
      if (!isDiskFull(error) || sizeBytes > limitBytes) throw error;
      await this.#grow(sizeBytes, signal).catch((refusal: unknown) => {
        // Callers react to a full volume by deleting snapshots.
        throw isSwarmError(refusal, "ResourceExhausted") ? error : refusal;
      });
      return action();
    }
  }

  async grow(sizeBytes: number, signal: AbortSignal): Promise<void> {
    await this.#grow(sizeBytes, signal);
    this.#wantedBytes = sizeBytes;
  }

  /** Returns false if it is too late. */
  undoGrowth(growth: PendingGrowth, signal: AbortSignal): Promise<boolean> {
    return this.#resizing.run(() => trimImage(this.dir, growth, signal), signal);
  }

  /** `isStillDue` is checked once no growth is running, so that it cannot undo one. */
  async shrink(sizeBytes: number, signal: AbortSignal, isStillDue: () => boolean = () => true): Promise<void> {
    await this.#resizing.run(async () => {
      if (!isStillDue()) return;
      await shrinkImage(this.dir, sizeBytes, signal);
      this.#wantedBytes = sizeBytes;
    }, signal);
  }

  snapshots(): Promise<readonly Snapshot[]> {
    return listSnapshots(join(this.root, "snapshots"));
  }

  /** Turns a directory with a read-only subvolume into the newest snapshot. */
  async add(dir: string, info: SnapshotInfo): Promise<Snapshot> {
    const sequence = ((await this.snapshots()).at(-1)?.sequence ?? 0) + 1;
    const snapshot = snapshotIn(join(this.root, "snapshots"), sequence, info);
    await this.move({ from: dir, to: snapshot.dir });
    return snapshot;
  }

  /** Deletes a snapshot, or the live subvolume. */
  async delete(dir: string): Promise<void> {
    const rest = this.#temporary();
    await this.move({ from: dir, to: rest });
    await this.#clean(rest);
  }

  move({ from, to }: { readonly from: string; readonly to: string }): Promise<void> {
    return this.withReserve(() => rename(from, to), AbortSignal.timeout(CLEAN_MS_MAX));
  }

  /** Snapshots count as used, and btrfs reports no available space once its metadata is exhausted. */
  async isNearlyFull(): Promise<boolean> {
    // The volume may be removed meanwhile, and one broken volume must not fail the node's whole report.
    const counts = await statfs(this.root).catch(() => undefined);
    if (counts !== undefined && this.#device !== undefined)
      this.#isNearlyFull = isNearlyFull(counts, this.#isNearlyFull);
    return this.#isNearlyFull;
  }

  hasLive(): Promise<boolean> {
    return hasSubvolume(this.live);
  }

  sync(signal: AbortSignal): Promise<void> {
    return syncPool(this.dir, signal);
  }

  #grow(sizeBytes: number, signal: AbortSignal): Promise<void> {
    return this.#resizing.run(() => growImage(this.dir, { name: this.#name, sizeBytes }, signal), signal);
  }

  #temporary(): string {
    return join(this.root, "tmp", Buffer.from(this.#deps.random.bytes(8)).toString("hex"));
  }

  /** It also runs after an abort, so it has a deadline of its own. */
  async #clean(dir: string): Promise<void> {
    const signal = AbortSignal.timeout(CLEAN_MS_MAX);
    const deleted = this.#unmount(join(dir, MOUNTED), signal).then(() => deleteSubvolume(dir, signal));
    await deleted.catch((error: unknown) => {
      this.#deps.logger.warn("failed to delete a snapshot; will retry at the next daemon start", {
        path: dir,
        error: errorText(error),
      });
    });
  }

  async #mount({ dir, target }: Readonly<Record<"dir" | "target", string>>, signal: AbortSignal): Promise<void> {
    const device = await this.attach(signal);
    if (await isMountPoint(target)) return;
    const data = `nodiscard,subvol=${relative(this.root, dir)}/${SUBVOLUME}`;
    // Access times would make every read a change that has to be replicated.
    await new VolumeTool(this.#deps).mount({ type: "btrfs", device, flags: MS_NOATIME, data }, target, signal);
  }

  async #unmount(path: string, signal: AbortSignal): Promise<void> {
    if (await isMountPoint(path)) await new VolumeTool(this.#deps).unmountEverywhere(path, signal);
  }
}
