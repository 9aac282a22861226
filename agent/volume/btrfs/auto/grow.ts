// Changes the size and the limit of a volume that grows by itself.

import { statfs } from "node:fs/promises";
import { assert } from "../../../../proto/base/assert.ts";
import { roomOnDisk } from "../../../../proto/base/disk-space.ts";
import { hasReason } from "../../../../proto/base/errors.ts";
import { retry } from "../../../../proto/base/retry.ts";
import { leastSizeBytes } from "../../../../proto/model/volume/auto-size.ts";
import { withGrowthLimit } from "../../../../proto/model/volume/sized.ts";
import { kindOf } from "../../backends.ts";
import { isSpare } from "../../copy-rules.ts";
import { type VolumeRecord, copyOf } from "../../record.ts";
import type { JobHandler, LockedVolume, StoredVolume } from "../../types.ts";
import { growVolume } from "../growth.ts";
import { roomOf } from "../history/room.ts";
import { spaceOf } from "../image.ts";
import { borrowSomeRoom } from "../in-place/room.ts";
import type { Pool } from "../pool.ts";
import { type SizedVolumes, optionsOf } from "../sized-volumes.ts";
import { overLimit } from "./first-size.ts";
import { DISK_PERCENT_MAX, DISK_PERCENT_ROOMY, type Plan, type Usage, planGrowth } from "./plan.ts";

/** The leader hands out a quota in portions, and sends the next one soon after a volume was created or has grown. */
export const LIMIT_WAIT_MS = 5_000;
const LIMIT_POLL_MS = 500;

export function growsByItself(record: VolumeRecord): boolean {
  const isSizedHome = kindOf(record) === "sized" && copyOf(record).state === "active";
  return isSizedHome && optionsOf(record).growthLimitBytes !== undefined;
}

export async function usageOf(pool: Pool): Promise<Usage> {
  const { availableBytes } = await roomOf(pool, { isSpare: false });
  return { availableBytes, capacityBytes: pool.capacityBytes };
}

export async function planFor(sized: SizedVolumes, pool: Pool, record: VolumeRecord): Promise<Plan> {
  const { growthLimitBytes = 0, replicas } = optionsOf(record);
  const disk = await statfs(pool.dir);
  return planGrowth(await usageOf(pool), {
    limitBytes: growthLimitBytes,
    roomBytes: roomOnDisk(disk, DISK_PERCENT_MAX),
    spareBytes: roomOnDisk(disk, DISK_PERCENT_ROOMY),
    replicaBytes: pool.replicaRoom.leastBytes(sized.deps.clock.monotonicMs()) ?? (replicas > 1 ? undefined : Infinity),
  });
}

/** Takes one step, if it is still due once the volume is locked. */
export function growOnce(sized: SizedVolumes, pool: Pool, name: string, signal: AbortSignal): Promise<void> {
  const grow = async ({ save, volume }: LockedVolume): Promise<void> => {
    if (volume === undefined || sized.attached(volume) !== pool || !growsByItself(volume.record)) return;
    const plan = await planFor(sized, pool, volume.record);
    if (plan.kind !== "grow") return;
    await growVolume(pool, { record: volume.record, save, toBytes: plan.toBytes }, signal);
    // Otherwise the new size would only take over the room that a restore has borrowed.
    await borrowSomeRoom(pool, signal);
    sized.deps.logger.info("grew a volume", { volume: name, sizeBytes: plan.toBytes });
  };
  return sized.deps.copies.locked(name, grow, signal);
}

/** Makes room for that much more data, or throws ResourceExhausted. The caller holds the volume's lock. */
export async function growByBytes(
  sized: SizedVolumes,
  { bytes, save, volume }: Pick<LockedVolume, "save"> & { readonly volume: StoredVolume; readonly bytes: number },
  signal: AbortSignal,
): Promise<void> {
  const { path, record } = volume;
  const { capacityBytes, growthLimitBytes = 0 } = optionsOf(record);
  const { availableBytes, usedBytes } = await spaceOf(path);
  const leastBytes = leastSizeBytes(usedBytes + bytes);
  const toBytes = Math.min(growthLimitBytes, leastBytes);
  if (bytes > availableBytes + Math.max(0, toBytes - capacityBytes)) throw overLimit(record.name, leastBytes);
  if (toBytes > capacityBytes) await growVolume(await sized.pool(volume, signal), { record, save, toBytes }, signal);
}

/** Repeats `prepare` while it lacks space, for as long as the leader needs to send a new volume its limit. */
export function onceLimitAllows<T>(sized: SizedVolumes, prepare: () => Promise<T>, signal: AbortSignal): Promise<T> {
  const retryIf = (error: unknown): boolean => hasReason(error, "no-space");
  const attemptsMax = LIMIT_WAIT_MS / LIMIT_POLL_MS;
  return retry({ clock: sized.deps.clock, signal, delay: LIMIT_POLL_MS, attemptsMax, retryIf }, prepare);
}

export function limitGrowthHandler(sized: SizedVolumes): JobHandler {
  const { copies } = sized.deps;
  return {
    async run({ job: { volume: name, work }, signal }) {
      assert(work?.$case === "limitGrowth", "the job limits a growth");
      const limit = async ({ save }: LockedVolume): Promise<void> => {
        const { record } = copies.find(name);
        // A replica takes its options from the home.
        if (kindOf(record) !== "sized" || isSpare(record)) return;
        await save({ ...record, options: withGrowthLimit(record.options, work.value.limitBytes) });
        await sized.open(copies.find(name), signal);
      };
      await copies.locked(name, limit, signal);
      return {};
    },
  };
}
