// Applies retention, and frees the space of the backups that are gone. Those that expire early go to the trash.

import { type SwarmError, errorText, notFound, preconditionError } from "../../../../proto/base/errors.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { schedulesIn } from "../../../../proto/model/volume/backup-schedule.ts";
import type { NormalizedBackupState } from "../../../../proto/model/volume/objects.ts";
import { type StoredBackup, missingDataError } from "../../../../proto/model/volume/repository.ts";
import { withListing, withoutUncertain } from "../../../mechanisms/volumes/backups/history.ts";
import { expiredBackups, expiresEarly } from "../../../mechanisms/volumes/backups/retention.ts";
import { repositoryOf } from "../../../mechanisms/volumes/backups/find-destination.ts";
import { outcomeOf } from "./outcome.ts";
import { whySpared } from "./spared.ts";
import { type Housekeeping, changeDestination, destinationOf, exclusively } from "./turns.ts";
import { TRASH } from "../../../../proto/model/features.ts";
import { isBackupsItem, withoutTrashed } from "../../../mechanisms/trash/backups.ts";
import { parseSeriesTag } from "../../../mechanisms/volumes/backups/series.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";
import { trashBackups } from "./trash.ts";

const PRUNE_INTERVAL_MS = 86_400_000;
/** A volume with this many items gets one an hour, so that a frequent schedule cannot fill the trash. */
const PROMPT_ITEMS_MAX = 20;
const ITEM_INTERVAL_MS = 3_600_000;
/** The next run takes the rest. */
const ITEM_BACKUPS_MAX = 5_000;

export interface Cleanup {
  readonly removedIds: readonly string[];
  readonly failure: SwarmError | undefined;
}

type Expired = StoredBackup & { readonly isEarly: boolean };

/** After a backup, it does only what is due. A failure for one volume stops neither the others nor the prune. */
export async function cleanUp(work: Housekeeping, occasion: "backup" | "command" | "full"): Promise<Cleanup> {
  const { clock, destinationId, signal, store } = work;
  const states = store
    .view()
    .backupStates.all()
    .filter((state) => state.destinationId === destinationId)
    .filter((state) => state.needsCleanup || (occasion !== "backup" && hasRetention(state)));
  const untilMs = clock.monotonicMs() + work.waitMs;
  const remaining = (): Housekeeping => ({ ...work, waitMs: Math.max(0, untilMs - clock.monotonicMs()) });
  const removed = new Set<string>();
  const failures: (SwarmError | undefined)[] = [];
  for (const state of states) failures.push(await outcomeOf(applyRetention(remaining(), state, removed), signal));
  const { needsPrune, prunedAtMs } = destinationOf(work);
  const isDue = needsPrune && clock.now() >= prunedAtMs + PRUNE_INTERVAL_MS && states.some(hasRetention);
  const extent = occasion === "command" ? "thorough" : "routine";
  const pruneFailure = isDue || occasion !== "backup" ? await outcomeOf(prune(remaining(), extent), signal) : undefined;
  for (const [index, { id, snapshotId }] of states.entries())
    await store.update((tx) => {
      const state = tx.backupStates.get(id);
      if (state === undefined) return;
      const failure = hasRetention(state) ? (failures[index] ?? pruneFailure) : undefined;
      const cleanupError = failure === undefined ? "" : `old backups could not be removed: ${errorText(failure)}`;
      const needsCleanup = state.needsCleanup && state.snapshotId !== snapshotId;
      tx.backupStates.update({ ...state, needsCleanup, cleanupError });
    });
  return { removedIds: [...removed], failure: failures.find((each) => each !== undefined) ?? pruneFailure };
}

function hasRetention(state: NormalizedBackupState): boolean {
  return schedulesIn(state).some(({ schedule }) => schedule.keep !== undefined);
}

async function applyRetention(
  work: Housekeeping,
  { id }: NormalizedBackupState,
  removed: Set<string>,
): Promise<undefined> {
  const { random, repositories, store } = work;
  if ((await findExpired(work, id)).length === 0) return;
  await exclusively(work, async (repository, signal) => {
    // Retention waits until all damage is known, because it would keep a damaged backup that is not marked in place of
    // a good one.
    if (repository.damage?.isPartial === true)
      throw preconditionError(
        'no check has found out which backups are damaged: run "tsswarm volume destination check"',
      );
    if (!(await repositories.isIndexSound(repository, signal))) throw missingDataError(repository);
    // The schedules, or the volume's data, may have changed during the wait.
    const expired = await findExpired({ ...work, signal }, id);
    const early = expired.filter(({ isEarly }) => isEarly).slice(0, ITEM_BACKUPS_MAX);
    if (early.length > 0)
      await store.update((tx) => trashBackups(tx, { backups: early, destination: destinationOf(work, tx), random }));
    for (const each of early) removed.add(each.id);
    const ids = expired.filter(({ isEarly }) => !isEarly).map((each) => each.id);
    if (ids.length === 0) return;
    await changeDestination(work, { needsPrune: true });
    await repositories.forget(repository, ids, signal);
    for (const each of ids) removed.add(each);
  });
}

/** Throws unless the repository has the backup that was last reported. */
async function findExpired(work: Housekeeping, stateId: string): Promise<readonly Expired[]> {
  const { clock, destinationId, repositories, signal, store } = work;
  const { snapshotId = "", volume } = store.view().backupStates.get(stateId) ?? {};
  if (volume === undefined) return [];
  const repository = repositoryOf(destinationOf(work));
  const { backups } = await repositories.list(repository, volume, signal);
  if (snapshotId !== "" && !backups.some(({ id }) => id === snapshotId))
    throw notFound(`the leader does not find backup ${shortBackupId(snapshotId)} in the repository`);
  return store.update((tx) => {
    const state = tx.backupStates.get(stateId);
    if (state === undefined) return [];
    const listed = withoutTrashed(tx, destinationId, backups);
    const counted = withoutUncertain(tx, state, listed);
    const expired = expiredBackups(counted, { state, repository, nowMs: clock.now() });
    const restored = new Set(state.restoredIds);
    const isRestored = ({ id }: StoredBackup): boolean => restored.has(shortBackupId(id));
    // A restored backup that the rules keep needs no exception, and expires with the others.
    const restoredIds = expired.filter(isRestored).map(({ id }) => shortBackupId(id));
    if (state.needsListing || restoredIds.length !== restored.size)
      tx.backupStates.update({ ...withListing(state, listed), restoredIds });
    // The last recorded backup of the cluster's state is kept even if a newer one is listed. Until that is recorded,
    // the images that it lacks are unknown, and this one may have the last copy.
    const lastId = volume === "" ? state.snapshotId : "";
    const mayTrash = tx.allows(TRASH) && !hasRecentItems(tx, state);
    const newest = counted.find(({ entries, series }) => entries > 0 && parseSeriesTag(series).scheduleIds.length > 0);
    return expired
      .filter((each) => each.id !== lastId && !isRestored(each) && whySpared(tx, each) === undefined)
      .map((each) => ({ ...each, isEarly: expiresEarly(each, { state, newest: newest ?? each }) }))
      .filter(({ isEarly }) => mayTrash || !isEarly);
  });
}

function hasRecentItems(tx: WriteTx, { volume }: NormalizedBackupState): boolean {
  const items = tx.trashItems.byName(volume).filter(isBackupsItem);
  return (
    items.length >= PROMPT_ITEMS_MAX &&
    items.some(({ removedAtMs }) => Math.abs(tx.atMs - removedAtMs) < ITEM_INTERVAL_MS)
  );
}

export async function prune(work: Housekeeping, extent: "routine" | "thorough"): Promise<undefined> {
  await exclusively(work, async (repository, signal) => {
    await work.repositories.prune(repository, extent, signal);
    await changeDestination(work, { needsPrune: false, prunedAtMs: work.clock.now() });
  });
}
