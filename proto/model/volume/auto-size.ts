// Chooses the size of a volume with `size=auto`, when it is created and whenever it grows.

import { AUTO_BYTES_MIN } from "./sized.ts";

const MIB = 2 ** 20;
export const AUTO_STEP_BYTES: number = 32 * MIB;
const HEADROOM_BYTES_MAX = 1024 * MIB;
/** An empty volume takes at most this share of the room, so that many fit on a small disk. */
const HEADROOM_SHARE = 1 / 8;
/** A volume that is fuller would count as nearly full from the start. */
const FILLED_SHARE_MAX = 0.8;
const METADATA_BYTES = 64 * MIB;

export interface AutoSizing {
  readonly dataBytes: number;
  /** How much of the disk new volumes may take. Pass Infinity if it is unknown. */
  readonly roomBytes: number;
}

/**
 * The first size of a volume: twice its data, for snapshots and new writes, plus headroom. It takes only half of the room
 * that the data leaves. The result exceeds the room if even the data does not fit.
 */
export function autoSizeBytes({ dataBytes, roomBytes }: AutoSizing): number {
  const leastBytes = leastSizeBytes(dataBytes);
  const idealBytes = 2 * dataBytes + headroomBytes(roomBytes);
  return Math.max(leastBytes, roundedDown(Math.min(idealBytes, (leastBytes + roomBytes) / 2)));
}

/** The smallest automatic size for that much data. */
export function leastSizeBytes(dataBytes: number): number {
  const bytes = Math.ceil((dataBytes / FILLED_SHARE_MAX + METADATA_BYTES) / AUTO_STEP_BYTES) * AUTO_STEP_BYTES;
  return Math.max(AUTO_BYTES_MIN, bytes);
}

/** The free space that absorbs a burst of writes until the volume has grown. */
export function headroomBytes(roomBytes: number): number {
  return Math.max(AUTO_BYTES_MIN, Math.min(HEADROOM_BYTES_MAX, roomBytes * HEADROOM_SHARE));
}

export function roundedDown(bytes: number): number {
  return Math.floor(bytes / AUTO_STEP_BYTES) * AUTO_STEP_BYTES;
}
