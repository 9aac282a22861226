// The origin of a copy says where and when its data began, empty or from a backup. It follows the data through moves
// and failovers, and names the series of its backups.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import type { VolumeReport } from "../../../proto/gen/volumes.ts";
import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { awaitsActivation, epochOf } from "../../../proto/model/volume/epoch.ts";

/** The cluster's state has only one origin. */
export const STATE_ORIGIN = "state";

/**
 * How long after its record a volume may be created. The record is written when the task is assigned, and the node
 * first pulls the image.
 */
const CREATION_DELAY_MS = 3_600_000;

/**
 * A record may have no stored origin. It is then unknown whether its latest epoch replaced the data, so the origin is
 * dated from that epoch, which begins a new series of backups.
 */
export function originOf(copy: NormalizedVolumeCopy): string {
  return copy.origin ?? originText("new", copy, Math.max(copy.meta.createdAtMs, (copy.disk?.epoch ?? 0) * 1_000));
}

/** For a copy that was created again, or that returns to use with outdated data. */
export function withNewOrigin(copy: NormalizedVolumeCopy, now: UnixMs): NormalizedVolumeCopy {
  const origin = originText("new", copy, Math.max(now, beganAtMs(originOf(copy)) + 1));
  return { ...copy, origin, restoredFrom: undefined };
}

/** Returns `after`, the record with the report applied, with a new origin if the node has created the volume again. */
export function withReportedOrigin(
  { after, before }: Readonly<Record<"after" | "before", NormalizedVolumeCopy>>,
  { createdAtMs, removed }: VolumeReport,
  now: UnixMs,
): NormalizedVolumeCopy {
  // The directory of a missing copy may yet be put back, so the copy keeps its origin.
  if (after.missing) return after;
  const dated = { ...after, createdAtMs };
  // Data with an epoch was put there by the leader, which has set its origin.
  if (awaitsActivation(after) || (after.disk?.epoch ?? 0) > 0) return dated;
  const isComparable = createdAtMs !== undefined && before.createdAtMs !== undefined;
  const isOther = isComparable ? createdAtMs !== before.createdAtMs : before.missing;
  if (removed || isOther || (before.disk?.epoch ?? 0) > 0) return withNewOrigin(dated, now);
  if (isComparable || createdAtMs === undefined || !before.reported) return dated;
  // The stored record has no creation time to compare, so only its age shows that the volume was created again.
  const isYounger = createdAtMs > beganAtMs(originOf(before)) + CREATION_DELAY_MS;
  return isYounger ? withNewOrigin(dated, Math.min(now, createdAtMs)) : dated;
}

/** Backups from before this time may hold other data, even if they name the copy's origin. */
export function sameDataSinceMs({ createdAtMs, disk }: NormalizedVolumeCopy): UnixMs {
  // Without an epoch or a creation time, the volume may have been created again after any backup.
  if (disk === undefined || disk.epoch === 0) return createdAtMs ?? Infinity;
  // A volume with a size may have begun as a replica, so its data can be older than its creation time.
  return disk.capacityBytes > 0 ? 0 : (createdAtMs ?? 0);
}

/** The fields of a copy that continues `source`. */
export function originFrom(source: NormalizedVolumeCopy): Pick<NormalizedVolumeCopy, "origin" | "restoredFrom"> {
  return { origin: originOf(source), restoredFrom: source.restoredFrom };
}

/** Whether the replica still has the data from before a restore, or from before `volume use` chose `home`. */
export function predatesOrigin({ disk }: NormalizedVolumeCopy, home: NormalizedVolumeCopy): boolean {
  const epoch = disk?.epoch ?? 0;
  return epoch < epochOf(home) && (epoch + 1) * 1_000 <= beganAtMs(originOf(home));
}

export function restoredOrigin(copy: NormalizedVolumeCopy, atMs: UnixMs): string {
  return originText("restored", copy, atMs);
}

export function isRestored(origin: string): boolean {
  return origin.startsWith("restored-");
}

export function isLater(origin: string, { than }: { readonly than: string }): boolean {
  return beganAtMs(origin) > beganAtMs(than);
}

/** Whether a backup that names no origin was made on this origin's node after its data began. */
export function isMadeFrom(origin: string, backup: { readonly node: string; readonly createdAtMs: UnixMs }): boolean {
  if (origin === STATE_ORIGIN) return true;
  return origin.endsWith(shortHash(backup.node)) && backup.createdAtMs >= beganAtMs(origin);
}

export function shortHash(text: string): string {
  return sha256Hex(text).slice(0, 8);
}

function originText(kind: "new" | "restored", { hostname, nodeId }: NormalizedVolumeCopy, atMs: UnixMs): string {
  return [kind, Math.floor(atMs).toString(36), nodeId.slice(0, 4) + shortHash(hostname)].join("-");
}

export function beganAtMs(origin: string): UnixMs {
  return Number.parseInt(origin.split("-")[1] ?? "0", 36);
}
