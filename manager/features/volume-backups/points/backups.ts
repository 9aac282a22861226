// Finds the backups that hold earlier states of a volume's data, as opposed to those of other volumes with its name.

import { withDeadline } from "../../../../proto/base/abort.ts";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import type { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { findDestinations } from "../../../mechanisms/volumes/backups/find-destination.ts";
import { beganAtMs, isMadeFrom, isRestored, originOf } from "../../../mechanisms/volumes/origin.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { newestBackup, requireChosen } from "../choose.ts";
import { findBackups } from "../list.ts";
import type { BackupDeps } from "../types.ts";
import { type Selection, selectedCopies } from "./snapshots.ts";

interface Query extends Selection {
  /** Empty means all. */
  readonly destination: string;
  readonly home: NormalizedVolumeCopy | undefined;
  /** How long a destination may take. */
  readonly timeoutMs: number;
}

export interface OwnBackups {
  /** Newest first. */
  readonly backups: readonly ListedBackup[];
  /** Why destinations that may have more cannot be read. */
  readonly problems: readonly string[];
}

export async function ownBackupsOf(
  deps: Omit<BackupDeps, "termState">,
  query: Query,
  parent: AbortSignal,
): Promise<OwnBackups> {
  const { destination, home, timeoutMs, volume } = query;
  const view = deps.store.view();
  const destinations = destination === "" ? view.backupDestinations.all() : findDestinations(view, destination);
  const read = async (name: string): Promise<OwnBackups> => {
    const deadline = { clock: deps.clock, ms: timeoutMs, what: `reading destination ${name}`, parent };
    const { backups, errors } = await withDeadline(deadline, (signal) =>
      findBackups(deps, { volume, destination: name }, signal),
    ).catch((error: unknown) => {
      if (parent.aborted || !isSwarmError(error, "DeadlineExceeded")) throw error;
      return { backups: [], errors: [error.message] };
    });
    return { backups, problems: errors };
  };
  const listings = await Promise.all(destinations.map(({ name }) => read(name)));
  const stack = query.stack ?? home?.stack;
  const all = listings
    .flatMap(({ backups }) => backups)
    .filter((backup) => backup.stack === (stack ?? backup.stack))
    .sort((a, b) => b.createdAtMs - a.createdAtMs);
  return {
    backups: ofSameData(view, all, query).filter(({ isDamaged }) => !isDamaged),
    problems: listings.flatMap(({ problems }) => problems),
  };
}

function ofSameData(view: ReadTx, all: readonly ListedBackup[], query: Query): readonly ListedBackup[] {
  const { home } = query;
  if (all.length === 0) return [];
  // Without a copy, the data is that which a restore without a time would bring back.
  const last = home === undefined ? requireChosen(newestBackup(view, all, query)).backup : undefined;
  const clusterId = last?.clusterId ?? view.clusters.all()[0]?.id;
  const ours = all.filter((each) => each.clusterId === clusterId && each.stack === (last ?? each).stack);
  const origins = [home === undefined ? (last?.series ?? "") : originOf(home)];
  // A restore begins a series, and continues the one that was backed up last before it. That is unknown while several
  // volumes share the name.
  for (let origin = origins[0] ?? ""; isRestored(origin) && selectedCopies(view, query).length <= 1;) {
    const beganMs = beganAtMs(origin);
    origin = ours.find(({ createdAtMs, series }) => createdAtMs < beganMs && !origins.includes(series))?.series ?? "";
    origins.push(origin);
  }
  return ours.filter(
    (backup) =>
      origins.includes(backup.series) || (backup.series === "" && origins.some((each) => isMadeFrom(each, backup))),
  );
}
