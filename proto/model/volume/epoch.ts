// Reads a volume copy's epoch and state from its record. Managers and front ends share these definitions.

import { type VolumeCopy, VolumeDisk_State } from "../../gen/volumes.ts";

type Copy = Pick<VolumeCopy, "activation" | "disk">;

/** A plain directory without an epoch is active. */
export function diskStateOf({ disk }: Copy): VolumeDisk_State {
  return disk?.state ?? VolumeDisk_State.ACTIVE;
}

export function canBeRetired(copy: Copy): boolean {
  return diskStateOf(copy) === VolumeDisk_State.ACTIVE || diskStateOf(copy) === VolumeDisk_State.SEALED;
}

/** Whether the leader has made this copy the current one, and its node has not confirmed that yet. */
export function awaitsActivation({ activation, disk }: Copy): boolean {
  return activation !== undefined && (disk?.epoch ?? 0) < activation.epoch;
}

/** The lineage that the copy has, or gets with its pending activation. Empty before the first epoch. */
export function lineageOf(copy: Copy): string {
  return (awaitsActivation(copy) ? copy.activation : copy.disk)?.lineage ?? "";
}

/** The epoch that the copy has, or gets with its pending activation. */
export function epochOf({ activation, disk }: Copy): number {
  return Math.max(activation?.epoch ?? 0, disk?.epoch ?? 0);
}

/** No staged copy has this ID, so the activation succeeds only if the replica is already promoted. */
export const CANCELLED_PROMOTION = "cancelled";

export function awaitsPromotion(copy: Copy): boolean {
  const isPromotion = copy.activation?.stagedId === "" && diskStateOf(copy) === VolumeDisk_State.REPLICA;
  return (isPromotion && awaitsActivation(copy)) || awaitsCancellation(copy);
}

export function awaitsCancellation(copy: Copy): boolean {
  return awaitsActivation(copy) && copy.activation?.stagedId === CANCELLED_PROMOTION;
}
