// Does the leader's own work on backup destinations: it backs up the cluster's state, applies retention, purges,
// prunes and checks. The work to do is in the store, or follows from the next failed backup, so a new leader repeats
// it.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import { checkScheduleOf, nextCheckAtMs } from "../../../proto/model/volume/damage.ts";
import type { NormalizedBackupDestination, NormalizedBackupState } from "../../../proto/model/volume/objects.ts";
import { type Repositories, repositoryTroubleOf } from "../../../proto/model/volume/repository.ts";
import { type StateBackupDeps, backUpClusterState } from "./to-repository.ts";
import { repositoryOf } from "../../mechanisms/volumes/backups/find-destination.ts";
import type { RepositoryActivity } from "../volume-backups/repository/activity.ts";
import { checkRepository } from "../volume-backups/repository/check.ts";
import { cleanUp } from "../volume-backups/repository/cleanup.ts";
import { outcomeOf } from "../volume-backups/repository/outcome.ts";
import { type Housekeeping, destinationOf, whyNeeded } from "../volume-backups/repository/turns.ts";
import type { StoreEvent } from "../../persistence/store/events.ts";
import type { Store } from "../../persistence/store/store.ts";
import { WorkerLoop } from "../../persistence/store/worker-loop.ts";
import { whyLocked } from "../../mechanisms/volumes/backups/jobs.ts";
import { failed, isRunning, succeeded } from "../../mechanisms/volumes/backups/runs.ts";
import { repositoryForRun } from "../../mechanisms/volumes/backups/series.ts";
import { purgeBackups, purgingBackups } from "../volume-backups/repository/purge.ts";
import { orphanedBackupsItems } from "../volume-backups/repository/trash.ts";

export interface BackupWorkerOptions extends StateBackupDeps {
  readonly store: Store;
  readonly repositories: Repositories;
  readonly repositoryActivity: RepositoryActivity;
}

/** Pause after a failed commit or check. */
const RETRY_MS = 30_000;
/** Pause after a failed purge. Each attempt may prune, for which backups wait. */
const PURGE_RETRY_MS = 600_000;
/** How long housekeeping may wait for restores and locks before that is reported. */
const WAIT_MS = 6 * 3_600_000;
/** How often a check that is due, but has to wait, is considered again. */
const TICK_MS = 60_000;

export class BackupWorker {
  readonly #options: BackupWorkerOptions;
  readonly #loop: WorkerLoop;
  /** IDs of the destinations that a failure has shown to be full, or to lack data. */
  readonly #troubled = { full: new Set<string>(), damaged: new Set<string>() };
  /** IDs of those in which a restore met the damage, so that only reading the data may find it. */
  readonly #unreadable = new Set<string>();
  /** By destination ID. It stands in for the time of the last check while none is stored. */
  readonly #checkedAtMs = new Map<string, UnixMs>();

  constructor(options: BackupWorkerOptions) {
    this.#options = options;
    this.#loop = new WorkerLoop(options);
  }

  /** Runs until the signal aborts. */
  run(signal: AbortSignal): Promise<void> {
    return this.#loop.run(signal, {
      kinds: ["backupState", "backupDestination", "trashItem"],
      onCommit: (events) => events.forEach((event) => this.#observe(event)),
      step: () => this.#startDue(),
    });
  }

  #startDue(): void {
    const { clock, store } = this.#options;
    const destinations = store.view().backupDestinations.all();
    const usable = destinations.filter((each) => whyLocked(each) === undefined);
    for (const destination of usable) this.#startWork(destination);
    if (orphanedBackupsItems(store.view()).length > 0)
      this.#loop.start("orphans", (signal) => this.#dropOrphans(signal));
    const untilCheckMs = Math.min(...usable.map((each) => this.#checkDueAtMs(each))) - clock.now();
    if (usable.length > 0) this.#loop.wakeWithin(untilCheckMs > 0 ? Math.min(untilCheckMs, WAIT_MS) : TICK_MS);
  }

  async #dropOrphans(signal: AbortSignal): Promise<void> {
    const { clock, store } = this.#options;
    for (const { id } of orphanedBackupsItems(store.view())) {
      const failure = await outcomeOf(
        store.update((tx) => tx.trashItems.get(id) && tx.trashItems.remove(id)),
        signal,
      );
      if (failure instanceof SwarmError) return clock.sleep(RETRY_MS, signal);
    }
  }

  #observe({ action, kind, object }: StoreEvent): void {
    if (kind !== "volumeJob" || action !== "update" || !object.work || !("destinationId" in object.work.value)) return;
    const { status, work } = object;
    const { destinationId } = object.work.value;
    if (work.$case !== "backup" && status.repositoryTrouble === "damaged") this.#unreadable.add(destinationId);
    this.#note({ destinationId }, status.repositoryTrouble);
  }

  #note({ destinationId }: { readonly destinationId: string }, trouble: string | undefined): void {
    if (trouble !== "full" && trouble !== "damaged") return;
    this.#troubled[trouble].add(destinationId);
    this.#loop.wake();
  }

  #checkDueAtMs(destination: NormalizedBackupDestination): UnixMs {
    const { checkedAtMs, id } = destination;
    const lastAtMs = checkedAtMs ?? this.#checkedAtMs.get(id) ?? this.#options.clock.now();
    this.#checkedAtMs.set(id, lastAtMs);
    return nextCheckAtMs(destination, lastAtMs);
  }

  #startWork(destination: NormalizedBackupDestination): void {
    const { clock, store } = this.#options;
    const { id } = destination;
    const { damaged, full } = this.#troubled;
    const start = (kind: string, action: (work: Housekeeping) => Promise<void>): void =>
      this.#loop.start(`${id}/${kind}`, (signal) =>
        action({ ...this.#options, destinationId: id, waitMs: WAIT_MS, signal }).catch((error: unknown) => {
          // Work whose result was not committed is still due.
          if (!isSwarmError(error)) throw error;
          return clock.sleep(RETRY_MS, signal);
        }),
      );
    const states = store
      .view()
      .backupStates.all()
      .filter(({ destinationId }) => destinationId === id);
    const ofCluster = states.find((state) => state.volume === "" && isRunning(state));
    if (ofCluster !== undefined) start("state", (work) => this.#backUp(work, ofCluster));
    else if (full.has(id) || states.some(({ needsCleanup }) => needsCleanup))
      start("cleanup", async (work) => {
        const { failure } = await cleanUp(work, full.delete(id) ? "full" : "backup");
        if (repositoryTroubleOf(failure) === "damaged") this.#note(work, "damaged");
      });
    if (purgingBackups(store.view(), id).length > 0)
      start("purge", async (work) => {
        if (!(await purgeBackups(work))) await clock.sleep(PURGE_RETRY_MS, work.signal);
      });
    const isDue = clock.now() >= this.#checkDueAtMs(destination) && whyNeeded(store.view(), destination) === undefined;
    const wasInterrupted = destination.repository?.damage?.isPartial === true && destination.checkError === undefined;
    if (isDue || wasInterrupted || damaged.has(id))
      start("check", async (work) => {
        damaged.delete(id);
        this.#checkedAtMs.set(id, clock.now());
        const readsAll = this.#unreadable.delete(id) && destination.repository?.damage === undefined;
        await checkRepository(work, readsAll ? 100 : isDue ? checkScheduleOf(destination).readPercent : 0);
      });
  }

  async #backUp(work: Housekeeping, running: NormalizedBackupState): Promise<void> {
    const { repositoryActivity, destinationId, signal, store } = work;
    const change = (next: (state: NormalizedBackupState, now: UnixMs) => NormalizedBackupState): Promise<void> =>
      store.update((tx) => {
        const state = tx.backupStates.get(running.id);
        if (state?.runs === running.runs && isRunning(state)) tx.backupStates.update(next(state, tx.atMs));
      });
    const onWaiting = (reason: string): void => {
      if (reason === (repositoryActivity.stateWaits.get(destinationId) ?? "")) return;
      if (reason === "") repositoryActivity.stateWaits.delete(destinationId);
      else repositoryActivity.stateWaits.set(destinationId, reason);
      // The write only wakes those who watch the backup, so its failure does not matter.
      void Promise.allSettled([change((state) => state)]);
    };
    const repositories: Repositories = {
      ...work.repositories,
      storeState: (repository, state, until) =>
        work.repositories.storeState(repository, { ...state, onWaiting }, until),
    };
    const destination = destinationOf(work);
    const target = { ...destination, repository: repositoryForRun(repositoryOf(destination), running) };
    const result = await outcomeOf(backUpClusterState({ ...this.#options, repositories }, target, signal), signal);
    repositoryActivity.stateWaits.delete(destinationId);
    await change((state, now) =>
      result instanceof SwarmError ? failed(state, errorText(result), now) : succeeded(state, result, now),
    );
    this.#note(work, repositoryTroubleOf(result));
  }
}
