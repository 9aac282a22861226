// The alert conditions of volumes, their replicas and their moves.

import type { AlertCheck } from "../../mechanisms/registration/alert-check.ts";
import {
  volumeFull,
  replicaTrouble,
  nextReplicaTrouble,
  moveFailed,
  type NamedVolume,
} from "../../../proto/model/monitoring/volume-conditions.ts";
import {
  volumeUnprotected,
  nextUnprotected,
  volumeFailedOver,
} from "../../../proto/model/monitoring/failover-conditions.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { Finding } from "../../../proto/model/monitoring/conditions.ts";
import { isHome } from "../../mechanisms/volumes/copies.ts";
import { conflictText, conflictsOf } from "../../mechanisms/volumes/epochs/conflicts.ts";
import { isFailureOver } from "../../mechanisms/volumes/moves/holds.ts";
import { adviceText } from "../../mechanisms/volumes/remedies/remedies.ts";
import { choices } from "../../mechanisms/volumes/remedies/options.ts";

export const alerts: readonly AlertCheck[] = [
  { event: "volume-full", objectType: "volume", find: (view, name) => volumeFull(view.volumes.byName(name)) },
  { event: "volume-conflict", objectType: "volume", find: volumeConflict },
  {
    event: "volume-unprotected",
    objectType: "volume",
    find: (view, name, now) => volumeUnprotected(view.volumes.byName(name), now),
    nextAtMs: (view, name, now) => nextUnprotected(view.volumes.byName(name), now),
  },
  {
    event: "volume-failover",
    objectType: "volume",
    find: (view, name) => volumeFailedOver(view.volumes.byName(name), (other) => view.volumes.byName(other)),
    affectedBy: ({ kind, object, old }) => (kind === "volume" ? ((old ?? object).lostWrites?.group ?? []) : []),
  },
  {
    event: "replica",
    objectType: "volume",
    find: (view, name, now) => replicaTrouble(volumeNamed(view, name), now),
    everyMs: 30_000,
    nextAtMs: (view, name, now) => nextReplicaTrouble(volumeNamed(view, name), now),
  },
  {
    event: "move-failed",
    objectType: "volume",
    find: (view, name) => moveFailed(name, view.volumeMoves.all(), (move) => isFailureOver(view, move, name)),
    everyMs: 30_000,
  },
];

function volumeNamed(view: ReadTx, name: string): NamedVolume {
  const copies = view.volumes.byName(name);
  const services = copies.flatMap(({ homeOf }) => homeOf).flatMap((each) => liveServiceNamed(view, each) ?? []);
  return { copies, services, jobs: view.volumeJobs.byVolume(name) };
}

/** The alert for copies of a volume that may have changes that its home lacks. */
export function volumeConflict(view: ReadTx, name: string): Finding {
  const home = view.volumes.byName(name).find(isHome);
  const text = home && conflictText(view, home);
  if (home === undefined || text === undefined) return "well";
  const advice = adviceText(choices(view, [home, ...conflictsOf(view, name)]));
  return { objectName: name, reason: `${text}: compare them, then ${advice}` };
}
