// The conditions of automatic failover that raise alerts and that the dashboard lists. Each takes one volume's copies.

import type { UnixMs } from "../../base/clock.ts";
import type { VolumeCopy } from "../../gen/volumes.ts";
import { isUnprotected, lostWritesNote } from "../volume/protection.ts";
import type { Finding } from "./conditions.ts";

/** How long a volume may be unprotected after its creation, a move or a planned restart. */
const PLANNED_MS_MAX = 600_000;

export function volumeUnprotected(copies: readonly VolumeCopy[], now: UnixMs): Finding {
  const homes = copies.filter(isUnprotected);
  const found = homes.find((home) => alertAtMs(home) <= now);
  if (found?.protection === undefined) return homes.length === 0 ? "well" : "undecided";
  return { objectName: found.name, reason: found.protection.problem };
}

/** When `volumeUnprotected` next changes with time alone. */
export function nextUnprotected(copies: readonly VolumeCopy[], now: UnixMs): UnixMs | undefined {
  const times = copies.filter(isUnprotected).map(alertAtMs);
  return times.filter((atMs) => atMs > now).sort((a, b) => a - b)[0];
}

function alertAtMs({ protection }: VolumeCopy): UnixMs {
  return protection?.lost === false ? protection.sinceMs + PLANNED_MS_MAX : 0;
}

/** The snapshot is part of the occurrence, so the alert fires again when the old home returns. */
export function volumeFailedOver(copies: readonly VolumeCopy[]): Finding {
  const losses = copies
    .flatMap((copy) => (copy.lostWrites === undefined ? [] : { ...copy.lostWrites, copy }))
    .sort((a, b) => b.failedOverAtMs - a.failedOverAtMs);
  if (losses[0] === undefined) return "well";
  return {
    objectName: losses[0].copy.name,
    occurrence: losses.map(({ epoch, snapshotId }) => `${epoch}/${snapshotId}`).join(" "),
    reason: losses.map(({ copy }) => lostWritesNote(copy)).join("; "),
  };
}
