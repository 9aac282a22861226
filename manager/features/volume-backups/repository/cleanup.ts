// Applies retention, and frees the space of the backups that are gone.

import { type SwarmError, errorText, notFound, preconditionError } from "../../../../proto/base/errors.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { schedulesIn } from "../../../../proto/model/volume/backup-schedule.ts";
import type { NormalizedBackupState } from "../../../../proto/model/volume/objects.ts";
import { missingDataError } from "../../../../proto/model/volume/repository.ts";
import { withListing, withoutUncertain } from "../../../mechanisms/volumes/backups/history.ts";
import { expiredBackups } from "../../../mechanisms/volumes/backups/retention.ts";
import { repositoryOf } from "../../../mechanisms/volumes/backups/find-destination.ts";
import { outcomeOf } from "./outcome.ts";
import { whySpared } from "./spared.ts";
import { type Housekeeping, changeDestination, destinationOf, exclusively } from "./turns.ts";

const PRUNE_INTERVAL_MS = 86_400_000;

export interface Cleanup {
  readonly removedIds: readonly string[];
  readonly failure: SwarmError | undefined;
}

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
  const { repositories } = work;
  if ((await expiredIds(work, id)).length === 0) return;
  await exclusively(work, async (repository, signal) => {
    // Retention waits until all damage is known, because it would keep a damaged backup that is not marked in place of
    // a good one.
    if (repository.damage?.isPartial === true)
      throw preconditionError(
        'no check has found out which backups are damaged: run "tsswarm volume destination check"',
      );
    if (!(await repositories.isIndexSound(repository, signal))) throw missingDataError(repository);
    // The schedules, or the volume's data, may have changed during the wait.
    const ids = await expiredIds({ ...work, signal }, id);
    if (ids.length === 0) return;
    await changeDestination(work, { needsPrune: true });
    await repositories.forget(repository, ids, signal);
    for (const each of ids) removed.add(each);
  });
}

/** Throws unless the repository has the backup that was last reported. */
async function expiredIds(work: Housekeeping, stateId: string): Promise<readonly string[]> {
  const { clock, repositories, signal, store } = work;
  const { snapshotId = "", volume } = store.view().backupStates.get(stateId) ?? {};
  if (volume === undefined) return [];
  const repository = repositoryOf(destinationOf(work));
  const { backups } = await repositories.list(repository, volume, signal);
  if (snapshotId !== "" && !backups.some(({ id }) => id === snapshotId))
    throw notFound(`the leader does not find backup ${shortBackupId(snapshotId)} in the repository`);
  return store.update((tx) => {
    const state = tx.backupStates.get(stateId);
    if (state === undefined) return [];
    if (state.needsListing) tx.backupStates.update(withListing(state, backups));
    // The last recorded backup of the cluster's state is kept even if a newer one is listed. Until that is recorded,
    // the images that it lacks are unknown, and this one may have the last copy.
    const lastId = volume === "" ? state.snapshotId : "";
    return expiredBackups(withoutUncertain(tx, state, backups), { state, repository, nowMs: clock.now() })
      .filter((each) => each.id !== lastId && whySpared(tx, each) === undefined)
      .map(({ id }) => id);
  });
}

async function prune(work: Housekeeping, extent: "routine" | "thorough"): Promise<undefined> {
  await exclusively(work, async (repository, signal) => {
    await work.repositories.prune(repository, extent, signal);
    await changeDestination(work, { needsPrune: false, prunedAtMs: work.clock.now() });
  });
}
