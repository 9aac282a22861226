// Orders the leader's housekeeping of each repository: one step at a time, and none that deletes while a restore reads.

import { childSignal } from "../../../../proto/base/abort.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { SwarmError, errorText, notFound } from "../../../../proto/base/errors.ts";
import { retry } from "../../../../proto/base/retry.ts";
import { Semaphore } from "../../../../proto/base/semaphore.ts";
import type { BackupRepository } from "../../../../proto/gen/backup-specs.ts";
import { VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import { restoreHoldOf } from "../../../../proto/model/restore.ts";
import { isFinished } from "../../../../proto/model/volume/jobs.ts";
import type { NormalizedBackupDestination } from "../../../../proto/model/volume/objects.ts";
import { REPOSITORY_BUSY, type Repositories, isRepositoryBusy } from "../../../../proto/model/volume/repository.ts";
import type { Store } from "../../../persistence/store/store.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { repositoryOf } from "../../../mechanisms/volumes/backups/find-destination.ts";
import type { RepositoryActivity } from "./activity.ts";
import type { Random } from "../../../../proto/base/random.ts";

const RETRY_MS = 15_000;

/** One piece of work on one destination. */
export interface Housekeeping {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly repositories: Repositories;
  readonly repositoryActivity: RepositoryActivity;
  readonly destinationId: string;
  /** How long each step may wait for restores and locks. */
  readonly waitMs: number;
  readonly onWaiting?: (reason: string) => void;
  readonly signal: AbortSignal;
}

type Step<T> = (repository: BackupRepository, signal: AbortSignal) => Promise<T>;

export function destinationOf(work: Housekeeping, view: ReadTx = work.store.view()): NormalizedBackupDestination {
  const destination = view.backupDestinations.get(work.destinationId);
  if (destination === undefined) throw notFound("the backup destination was removed");
  return destination;
}

export async function changeDestination(
  work: Housekeeping,
  change: Partial<NormalizedBackupDestination>,
): Promise<void> {
  await work.store.update((tx) => tx.backupDestinations.update({ ...destinationOf(work, tx), ...change }));
}

export async function inTurn<T>(work: Housekeeping, step: Step<T>): Promise<T> {
  const { repositoryActivity, destinationId, signal } = work;
  const steps = repositoryActivity.steps.get(destinationId) ?? { turn: new Semaphore(1), count: 0 };
  repositoryActivity.steps.set(destinationId, steps);
  if (++steps.count > 1) work.onWaiting?.("the leader is checking or pruning the repository");
  try {
    return await steps.turn.run(() => step(repositoryOf(destinationOf(work)), signal), signal);
  } finally {
    if (--steps.count === 0) repositoryActivity.steps.delete(destinationId);
  }
}

/** For a step that deletes files. A restore that begins interrupts it, and it is repeated afterwards. */
export function exclusively<T>(work: Housekeeping, step: Step<T>, whyWait: typeof whyRead = whyNeeded): Promise<T> {
  const { clock, signal, waitMs } = work;
  const untilMs = clock.monotonicMs() + waitMs;
  const retryIf = (error: unknown): boolean => isRepositoryBusy(error) && clock.monotonicMs() < untilMs;
  const onRetry = (error: unknown): void => work.onWaiting?.(errorText(error));
  return retry({ clock, signal, delay: RETRY_MS, retryIf, onRetry }, () =>
    inTurn(work, (repository) => untilRestore(work, whyWait, (until) => step(repository, until))),
  );
}

function busyError(reason: string): SwarmError {
  return new SwarmError("Unavailable", reason, { details: REPOSITORY_BUSY });
}

async function untilRestore<T>(
  work: Housekeeping,
  whyWait: typeof whyRead,
  action: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const destination = destinationOf(work);
  using child = childSignal(work.signal);
  const check = (): void => {
    const reason = whyWait(work.store.view(), destination);
    if (reason !== undefined) child.abort(busyError(reason));
  };
  const unsubscribe = work.store.subscribe(({ events }) => {
    if (events.some(({ kind }) => kind === "volumeJob" || kind === "volumeRestore")) check();
  });
  try {
    check();
    child.signal.throwIfAborted();
    return await action(child.signal);
  } finally {
    unsubscribe();
  }
}

/** Says what reads the destination's backups, or is about to. */
export function whyNeeded(view: ReadTx, destination: NormalizedBackupDestination): string | undefined {
  if (restoreHoldOf(view) !== undefined) return "the cluster's restored state is not applied yet";
  return whyRead(view, destination);
}

export function whyRead(view: ReadTx, { id, name }: NormalizedBackupDestination): string | undefined {
  const restore = view.volumeRestores
    .all()
    .find((each) => each.destinationName === name && each.phase === Phase.DOWNLOADING);
  if (restore !== undefined) return `volume ${restore.volume} is being restored`;
  const job = view.volumeJobs
    .all()
    .filter((each) => !isFinished(each))
    .find(({ work }) => work !== undefined && "snapshotId" in work.value && work.value.destinationId === id);
  return job && `a backup of volume ${job.volume} is being tested`;
}
