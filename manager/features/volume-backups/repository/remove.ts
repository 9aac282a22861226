// Moves the backups that a user names to the trash, and removes locks.

import { invalid, notFound, preconditionError } from "../../../../proto/base/errors.ts";
import type { RemoveBackups } from "../../../../proto/gen/backup-maintenance.ts";
import { backupSubject, shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import type { StoredBackup } from "../../../../proto/model/volume/repository.ts";
import { isRunning } from "../../../mechanisms/volumes/backups/runs.ts";
import { isOfOrigin, listedSeries, parseSeriesTag } from "../../../mechanisms/volumes/backups/series.ts";
import type { BackupAccess } from "../types.ts";
import { correctLastBackup } from "./last-backups.ts";
import { whySpared } from "./spared.ts";
import { type Housekeeping, destinationOf, inTurn } from "./turns.ts";
import { trashedBackupIds, withoutTrashed } from "../../../mechanisms/trash/backups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { trashBackups } from "./trash.ts";

const REFS_MAX = 10_000;

/** Returns the full IDs. It removes none unless all may be removed. */
export async function removeBackups(
  work: Housekeeping,
  { force, refs }: RemoveBackups,
  access?: BackupAccess,
): Promise<readonly string[]> {
  const { destinationId, random, repositories, store } = work;
  if (refs.length === 0 || refs.length > REFS_MAX) throw invalid(`specify 1 to ${REFS_MAX} backups`);
  const bad = refs.find((ref) => !/^[0-9a-f]{8,64}$/.test(ref));
  if (bad !== undefined)
    throw invalid(`invalid backup ${JSON.stringify(bad.slice(0, 64))}: use an ID that "tsswarm volume backups" lists`);
  // Retention runs in the same turns, so it cannot delete a backup between the listing and the transaction.
  return inTurn(work, async (repository, signal) => {
    const states = store.view().backupStates.all();
    const { backups: all } = await repositories.list(repository, undefined, signal);
    const chosen = resolve(all, refs);
    const named = all.filter(({ id }) => chosen.has(id));
    for (const backup of named)
      access?.requireRemoval({ ...backup, isOwn: listedSeries(backup.series, repository).isOwn });
    await store.update((tx) => {
      const trashed = trashedBackupIds(tx, destinationId);
      const again = named.find(({ id }) => trashed.has(id));
      if (again !== undefined) throw notFound(`backup ${shortBackupId(again.id)} is already in the trash`);
      if (!force) {
        checkNoneIsLast(withoutTrashed(tx, destinationId, all), chosen);
        for (const backup of named) checkNotSpared(tx, backup);
      }
      trashBackups(tx, { backups: named, destination: destinationOf(work, tx), random });
      const volumes = new Set(named.map(({ volume }) => volume));
      for (const state of states.filter((each) => each.destinationId === destinationId && volumes.has(each.volume)))
        correctLastBackup(tx, state, { all: all.filter(({ volume }) => volume === state.volume), after: "removal" });
    });
    return [...chosen];
  });
}

function resolve(backups: readonly StoredBackup[], refs: readonly string[]): ReadonlySet<string> {
  const byShortId = Map.groupBy(backups, ({ id }) => shortBackupId(id));
  const idOf = (ref: string): string => {
    const [backup, other] = byShortId.get(shortBackupId(ref))?.filter(({ id }) => id.startsWith(ref)) ?? [];
    if (backup === undefined)
      throw notFound(`the destination has no backup ${ref}: "tsswarm volume backups" lists them`);
    if (other !== undefined) throw invalid(`backup ${ref} is ambiguous: give more of its ID`);
    return backup.id;
  };
  return new Set(refs.map(idOf));
}

function checkNotSpared(view: ReadTx, backup: StoredBackup): void {
  const reason = whySpared(view, backup);
  if (reason !== undefined)
    throw preconditionError(
      `backup ${shortBackupId(backup.id)} is kept because ${reason}: add --force to remove it anyway`,
    );
}

function checkNoneIsLast(backups: readonly StoredBackup[], ids: ReadonlySet<string>): void {
  const good = backups.filter(({ entries, isDamaged }) => entries > 0 && isDamaged !== true);
  for (const group of Map.groupBy(good, ({ clusterId, stack, volume }) => `${clusterId}/${stack}/${volume}`).values()) {
    const origins = [...new Set(group.map(({ series }) => parseSeriesTag(series).origin))].filter(
      (each) => each !== "",
    );
    const bySeries = Map.groupBy(group, (backup) => origins.find((each) => isOfOrigin(each, backup)) ?? backup.node);
    const last = bySeries.values().find((each) => each.every(({ id }) => ids.has(id)))?.[0];
    if (last !== undefined)
      throw preconditionError(
        `${backupSubject(last)} would have no good backup left in the series of ${shortBackupId(last.id)}: add --force to remove it anyway`,
      );
  }
}

/**
 * Returns how many locks it removed. It rejects `force` during a backup, because a prune would delete the data of a
 * backup that has lost its lock.
 */
export function removeLocks(work: Housekeeping, { force }: { readonly force: boolean }): Promise<number> {
  const { repositoryActivity, destinationId, repositories, store } = work;
  return inTurn(work, (repository, signal) => {
    const view = store.view();
    const writing = view.backupStates
      .all()
      .filter((state) => state.destinationId === destinationId && isRunning(state))
      .find(({ id, volume }) =>
        volume === ""
          ? !repositoryActivity.stateWaits.has(destinationId)
          : view.volumeJobs.byOwner(id).some(({ status }) => status.error === ""),
      );
    if (force && writing !== undefined)
      throw preconditionError(`the backup of ${backupSubject(writing)} is in progress and needs its lock: wait for it`);
    return repositories.unlock(repository, force ? "all" : "expired", signal);
  });
}
