// Does the leader's own work on backup destinations: it backs up the cluster's state, applies retention and prunes.
// The work to do is in the BackupStates, so a new leader repeats what was interrupted.

import { AssertionError } from "../../proto/base/assert.ts";
import { SwarmError, errorText, isSwarmError } from "../../proto/base/errors.ts";
import { Notifier } from "../../proto/base/notifier.ts";
import { Group } from "../../proto/base/task-group.ts";
import { shortBackupId } from "../../proto/model/volume/backup-health.ts";
import type { NormalizedBackupDestination, NormalizedBackupState } from "../../proto/model/volume/objects.ts";
import { type Repositories, isRepositoryBusy } from "../../proto/model/volume/repository.ts";
import { type StateBackupDeps, backUpClusterState } from "../backup/to-repository.ts";
import { repositoryOf } from "../control/backups/find.ts";
import type { Store } from "../store/store.ts";
import { withListing } from "../volumes/backups/history.ts";
import { whyLocked } from "../volumes/backups/jobs.ts";
import { expiredBackups } from "../volumes/backups/retention.ts";
import { failed, isRunning, succeeded } from "../volumes/backups/runs.ts";
import { repositoryForRun } from "../volumes/backups/series.ts";

export interface BackupWorkerOptions extends StateBackupDeps {
  readonly store: Store;
  readonly repositories: Repositories;
}

const PRUNE_INTERVAL_MS = 86_400_000;
/** Pause while the repository is locked, or after a failed commit. */
const RETRY_MS = 30_000;
/** How long retention may wait for the repository before that is reported. */
const BUSY_MS = 6 * 3_600_000;

export class BackupWorker {
  readonly #options: BackupWorkerOptions;
  readonly #changed = new Notifier();
  /** IDs of the destinations with work in progress. Each does one thing at a time. */
  readonly #working = new Set<string>();
  /** IDs of the destinations whose retention found the repository locked a moment ago. */
  readonly #paused = new Set<string>();

  constructor(options: BackupWorkerOptions) {
    this.#options = options;
  }

  /** Runs until the signal aborts. */
  async run(signal: AbortSignal): Promise<void> {
    const { store } = this.#options;
    const unsubscribe = store.subscribe(({ events }) => {
      if (events.some(({ kind }) => kind === "backupState" || kind === "backupDestination")) this.#changed.raise();
    });
    const group = new Group(signal);
    group.spawn(async (stop) => {
      for (;;) {
        for (const destination of store.view().backupDestinations.all()) this.#start(group, destination);
        await this.#changed.wait(stop);
      }
    });
    await group.join().finally(unsubscribe);
  }

  #start(group: Group, destination: NormalizedBackupDestination): void {
    const { clock, store } = this.#options;
    const { id } = destination;
    if (this.#working.has(id) || whyLocked(destination) !== undefined) return;
    const states = store
      .view()
      .backupStates.all()
      .filter(({ destinationId }) => destinationId === id);
    const ofCluster = states.find((state) => state.volume === "" && isRunning(state));
    const state = ofCluster ?? (this.#paused.has(id) ? undefined : states.find(({ needsCleanup }) => needsCleanup));
    if (state === undefined) return;
    this.#working.add(id);
    group.spawn(async (stop) => {
      let isDone = true;
      try {
        if (state === ofCluster) await this.#backUp(destination, state, stop);
        else isDone = await this.#cleanUp(destination, state, stop);
      } catch (error) {
        // The result was not committed, so the work is repeated.
        if (!isSwarmError(error)) throw error;
        await clock.sleep(RETRY_MS, stop);
      }
      this.#working.delete(id);
      this.#changed.raise();
      if (isDone) return;
      this.#paused.add(id);
      await clock.sleep(RETRY_MS, stop);
      this.#paused.delete(id);
      this.#changed.raise();
    });
  }

  async #backUp(
    destination: NormalizedBackupDestination,
    running: NormalizedBackupState,
    signal: AbortSignal,
  ): Promise<void> {
    const { id, runs } = running;
    const repository = repositoryForRun(repositoryOf(destination), running);
    const result = await outcomeOf(backUpClusterState(this.#options, { ...destination, repository }, signal), signal);
    await this.#options.store.update((tx) => {
      const state = tx.backupStates.get(id);
      if (state?.runs !== runs || !isRunning(state)) return;
      tx.backupStates.update(
        result instanceof SwarmError ? failed(state, errorText(result), tx.atMs) : succeeded(state, result, tx.atMs),
      );
    });
  }

  /** Returns false if it has to be repeated later. */
  async #cleanUp(
    destination: NormalizedBackupDestination,
    { id, snapshotId, succeededAtMs, volume }: NormalizedBackupState,
    signal: AbortSignal,
  ): Promise<boolean> {
    const { clock, store } = this.#options;
    const work = async (): Promise<void> => {
      await this.#forget(destination, { stateId: id, snapshotId, volume }, signal);
      await this.#prune(destination.id, { stateId: id }, signal);
    };
    const result = await outcomeOf(work(), signal);
    if (isRepositoryBusy(result) && clock.now() < succeededAtMs + BUSY_MS) return false;
    const cleanupError = result instanceof SwarmError ? `old backups could not be removed: ${errorText(result)}` : "";
    await store.update((tx) => {
      const state = tx.backupStates.get(id);
      if (state?.snapshotId === snapshotId) tx.backupStates.update({ ...state, needsCleanup: false, cleanupError });
    });
    return true;
  }

  /** Removes nothing unless the repository has the backup that was reported, and only backups of the same stack. */
  async #forget(
    destination: NormalizedBackupDestination,
    latest: { readonly stateId: string; readonly snapshotId: string; readonly volume: string },
    signal: AbortSignal,
  ): Promise<void> {
    const { clock, repositories, store } = this.#options;
    const { snapshotId, stateId, volume } = latest;
    const repository = repositoryOf(destination);
    const { backups } = await repositories.list(repository, volume, signal);
    if (!backups.some(({ id }) => id === snapshotId))
      throw new SwarmError(
        "NotFound",
        `the leader does not find backup ${shortBackupId(snapshotId)} in the repository`,
      );
    const ids = await store.update((tx) => {
      const state = tx.backupStates.get(stateId);
      if (state === undefined) return [];
      if (state.needsListing) tx.backupStates.update(withListing(state, backups));
      return expiredBackups(backups, { state, repository, nowMs: clock.now() }).map(({ id }) => id);
    });
    if (ids.length > 0 && (await repositories.forget(repository, ids, signal)) > 0)
      await this.#change(destination.id, { needsPrune: true });
  }

  /** Prunes at most daily, after the last retention that is pending. */
  async #prune(id: string, { stateId }: { readonly stateId: string }, signal: AbortSignal): Promise<void> {
    const { clock, repositories, store } = this.#options;
    const view = store.view();
    const destination = view.backupDestinations.get(id);
    if (destination?.needsPrune !== true || clock.now() < destination.prunedAtMs + PRUNE_INTERVAL_MS) return;
    const others = view.backupStates.all().filter((state) => state.destinationId === id && state.id !== stateId);
    if (others.some(({ needsCleanup }) => needsCleanup)) return;
    await repositories.prune(repositoryOf(destination), signal);
    await this.#change(id, { needsPrune: false, prunedAtMs: clock.now() });
  }

  async #change(id: string, change: Partial<NormalizedBackupDestination>): Promise<void> {
    await this.#options.store.update((tx) => {
      const destination = tx.backupDestinations.get(id);
      if (destination !== undefined) tx.backupDestinations.update({ ...destination, ...change });
    });
  }
}

/** Returns an operational failure as a value, unless it is the end of the term. */
async function outcomeOf<T>(work: Promise<T>, signal: AbortSignal): Promise<T | SwarmError> {
  try {
    return await work;
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof AssertionError) throw error;
    // A full disk on this manager must not stop it, and then every next leader.
    return isSwarmError(error) ? error : new SwarmError("Internal", errorText(error), { cause: error });
  }
}
