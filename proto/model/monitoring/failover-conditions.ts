// The conditions of automatic failover that raise alerts and that the dashboard lists. Each takes one volume's copies.
// A group's condition is reported only for its first volume.

import type { UnixMs } from "../../base/clock.ts";
import type { VolumeCopy } from "../../gen/volumes.ts";
import { isUnprotected, lostWritesNote, othersText } from "../volume/protection.ts";
import type { Finding } from "./conditions.ts";

/** How long a volume may be unprotected after its creation, a move or a planned restart. */
const PLANNED_MS_MAX = 600_000;
/** How long its standby may be behind, as after a burst of writes. */
const BEHIND_MS_MAX = 60_000;

export function volumeUnprotected(copies: readonly VolumeCopy[], now: UnixMs): Finding {
  const homes = copies.filter((copy) => isUnprotected(copy) && (copy.protection?.group[0] ?? copy.name) === copy.name);
  const found = homes.find((home) => alertAtMs(home) <= now);
  if (found?.protection === undefined) return homes.length === 0 ? "well" : "undecided";
  const { group, problem } = found.protection;
  const others = othersText(found.name, group);
  return { objectName: found.name, reason: others === "" ? problem : `like ${others} of its group, ${problem}` };
}

/** When `volumeUnprotected` next changes with time alone. */
export function nextUnprotected(copies: readonly VolumeCopy[], now: UnixMs): UnixMs | undefined {
  const times = copies.filter(isUnprotected).map(alertAtMs);
  return times.filter((atMs) => atMs > now).sort((a, b) => a - b)[0];
}

function alertAtMs({ protection }: VolumeCopy): UnixMs {
  if (protection?.isBehind === true) return protection.sinceMs + BEHIND_MS_MAX;
  return protection?.lost === false ? protection.sinceMs + PLANNED_MS_MAX : 0;
}

/**
 * The snapshot is part of the occurrence, so the alert fires again when the old home returns. Once it is deleted, the
 * next volume of the group has the alert. `copiesOf` returns the copies of another volume.
 */
export function volumeFailedOver(
  copies: readonly VolumeCopy[],
  copiesOf: (name: string) => readonly VolumeCopy[],
): Finding {
  const losses = copies
    .flatMap((copy) => {
      if (copy.lostWrites === undefined) return [];
      const { failedOverAtMs, group } = copy.lostWrites;
      const left = group.filter((name) =>
        copiesOf(name).some((each) => each.lostWrites?.failedOverAtMs === failedOverAtMs),
      );
      return (left[0] ?? copy.name) === copy.name
        ? { ...copy.lostWrites, copy, others: othersText(copy.name, left) }
        : [];
    })
    .sort((a, b) => b.failedOverAtMs - a.failedOverAtMs);
  if (losses[0] === undefined) return "well";
  const rest = (others: string): string =>
    others && `. The same happened to ${others}, which "tsswarm volume ls --cluster" shows`;
  return {
    objectName: losses[0].copy.name,
    occurrence: losses.map(({ epoch, snapshotId }) => `${epoch}/${snapshotId}`).join(" "),
    reason: losses.map(({ copy, others }) => `${lostWritesNote(copy)}${rest(others)}`).join("; "),
  };
}
