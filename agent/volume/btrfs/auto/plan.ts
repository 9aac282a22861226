// Decides when a volume grows by itself, and to which size.

import { GrowthObstacle } from "../../../../proto/gen/volume-growth.ts";
import { AUTO_STEP_BYTES, headroomBytes, roundedDown } from "../../../../proto/model/volume/auto-size.ts";
import { AUTO_BYTES_MIN } from "../../../../proto/model/volume/sized.ts";

/** A little below the usage at which the node counts as nearly full. */
export const DISK_PERCENT_MAX = 88;
/** Room for snapshots is taken only up to this usage, so that the rest is left for the data of all volumes. */
export const DISK_PERCENT_ROOMY = 70;
/** More than the share at which the history begins to be thinned. */
const TIGHT_SHARE = 0.4;
/** More than the share at which no snapshot is kept. */
const URGENT_SHARE = 0.2;
/** A volume grows for its snapshots only until it is this many times as large as its files. */
const LIVE_SIZES_MAX = 3;

export interface Usage {
  readonly capacityBytes: number;
  readonly availableBytes: number;
}

export interface Bounds {
  readonly limitBytes: number;
  /** What the node's disk has left before DISK_PERCENT_MAX, and before DISK_PERCENT_ROOMY. */
  readonly roomBytes: number;
  readonly spareBytes: number;
  /** The largest size that every replica can follow to. Undefined while a replica is expected but has not said. */
  readonly replicaBytes: number | undefined;
}

export type Plan =
  | { readonly kind: "grow"; readonly toBytes: number }
  | { readonly kind: "blocked"; readonly obstacle: GrowthObstacle }
  | { readonly kind: "stay" };

export function isTight(usage: Usage): boolean {
  return usage.availableBytes < usage.capacityBytes * TIGHT_SHARE || isUrgent(usage);
}

/** Whether writes would soon fail. A fast writer fills a small volume in a fraction of a second. */
export function isUrgent({ availableBytes, capacityBytes }: Usage): boolean {
  return availableBytes < Math.max(capacityBytes * URGENT_SHARE, Math.min(capacityBytes / 2, AUTO_BYTES_MIN));
}

/** Whether the volume is so much larger than its files that its snapshots must make room instead. */
export function isFullOfHistory({ capacityBytes }: Usage, liveBytes: number): boolean {
  return capacityBytes >= LIVE_SIZES_MAX * liveBytes + 2 * AUTO_BYTES_MIN;
}

/** A step adds at least half of the size, so that steps are few, but leaves half of a disk's room to other volumes. */
export function planGrowth(usage: Usage, { limitBytes, replicaBytes, roomBytes, spareBytes }: Bounds): Plan {
  const { availableBytes, capacityBytes } = usage;
  const isNeeded = isUrgent(usage);
  if (!isTight(usage) || (!isNeeded && replicaBytes === undefined)) return { kind: "stay" };
  const shareOf = (bytes: number): number => Math.max(bytes / 2, Math.min(bytes, AUTO_BYTES_MIN));
  const steps = [
    [GrowthObstacle.LIMIT, limitBytes - capacityBytes],
    [GrowthObstacle.DISK, shareOf(isNeeded ? roomBytes : spareBytes)],
    [GrowthObstacle.REPLICA_DISK, shareOf((replicaBytes ?? Infinity) - capacityBytes)],
  ] as const;
  const [obstacle] = steps.find(([, bytes]) => bytes < AUTO_STEP_BYTES) ?? [];
  if (obstacle !== undefined) return isNeeded ? { kind: "blocked", obstacle } : { kind: "stay" };
  const wantedBytes = Math.max(capacityBytes / 2, capacityBytes - 2 * availableBytes, headroomBytes(roomBytes));
  const stepBytes = Math.min(wantedBytes, ...steps.map(([, bytes]) => bytes));
  return { kind: "grow", toBytes: capacityBytes + roundedDown(stepBytes) };
}
