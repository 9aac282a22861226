// Runs the housekeeping that a user requests. It stops when the caller disconnects, so nothing happens later.

import { RepositoryActivity } from "./activity.ts";
import { childSignal } from "../../../../proto/base/abort.ts";
import { SwarmError, invalid } from "../../../../proto/base/errors.ts";
import { Queue } from "../../../../proto/base/queue.ts";
import { MaintenanceProgress, type MaintenanceRequest } from "../../../../proto/gen/backup-maintenance.ts";
import { checkNoRehearsal } from "../../../../proto/model/recovery.ts";
import { checkScheduleOf, nextCheckAtMs } from "../../../../proto/model/volume/damage.ts";
import { checkDestinationName } from "../../../mechanisms/validation/backups.ts";
import { checkNumber, checkText } from "../../../mechanisms/validation/fields.ts";
import { findDestination, repositoriesOf } from "../../../mechanisms/volumes/backups/find-destination.ts";
import type { BackupAccess, BackupDeps } from "../types.ts";
import { checkRepository } from "./check.ts";
import { cleanUp } from "./cleanup.ts";
import { removeBackups, removeLocks } from "./remove.ts";
import { type Housekeeping, changeDestination, destinationOf } from "./turns.ts";

/** Longer than a killed process's lock lasts. */
const WAIT_MS = 35 * 60_000;
/** Reasons for waiting are dropped while a slow caller has this many to read. */
const UNREAD_MAX = 8;
const CRON_LENGTH_MAX = 1_024;

export async function* runHousekeeping(
  deps: BackupDeps,
  request: MaintenanceRequest,
  parent: AbortSignal,
): AsyncGenerator<MaintenanceProgress> {
  const { clock, random, store, termState } = deps;
  deps.backupAccess?.requireHousekeeping(request);
  checkDestinationName(request.destination);
  checkNoRehearsal(store.view());
  const repositoryActivity = termState.of(RepositoryActivity);
  const destinationId = findDestination(store.view(), request.destination).id;
  const work = {
    store,
    clock,
    random,
    repositoryActivity,
    destinationId,
    repositories: repositoriesOf(deps),
    waitMs: WAIT_MS,
  };
  // This empty message keeps the work from running twice: after its first message, a stream is never repeated on
  // another leader.
  yield MaintenanceProgress.create();
  using child = childSignal(parent);
  const reasons = new Queue<string>(UNREAD_MAX);
  const onWaiting = (reason: string): void => {
    if (reasons.size < UNREAD_MAX && !child.signal.aborted) void reasons.put(reason, child.signal);
  };
  const result = perform({ ...work, onWaiting, signal: child.signal }, request, deps.backupAccess);
  const settled = Promise.allSettled([result]).then(() => reasons.end());
  try {
    for await (const waiting of reasons) yield MaintenanceProgress.create({ waiting });
    yield { ...MaintenanceProgress.create(), ...(await result), isDone: true };
  } finally {
    child.abort(new SwarmError("Cancelled", "the command has ended"));
    await settled;
  }
}

async function perform(
  work: Housekeeping,
  { action }: MaintenanceRequest,
  access: BackupAccess | undefined,
): Promise<Partial<MaintenanceProgress>> {
  switch (action?.$case) {
    case "check": {
      const destination = destinationOf(work);
      const { cron, readPercent = checkScheduleOf(destination).readPercent } = action.value;
      checkNumber({ path: "--read-data", value: readPercent }, { min: 0, max: 100 });
      if (cron === undefined) return { readPercent, damage: await checkRepository(work, readPercent) };
      checkText({ path: "--schedule", value: cron }, CRON_LENGTH_MAX);
      const checkSchedule = { cron, readPercent, setAtMs: work.clock.now() };
      const nextAtMs = cron === "" ? 0 : nextCheckAtMs({ ...destination, checkSchedule }, work.clock.now());
      await changeDestination(work, { checkSchedule });
      return { readPercent, nextAtMs };
    }
    case "prune": {
      const { failure, removedIds } = await cleanUp(work, "command");
      if (failure === undefined) return { removed: removedIds.length };
      if (removedIds.length === 0) throw failure;
      throw new SwarmError(
        failure.code,
        `${failure.message} (retention did remove ${removedIds.length} of the backups)`,
      );
    }
    case "remove":
      return { removed: (await removeBackups(work, action.value, access)).length };
    case "unlock":
      return { removed: await removeLocks(work, action.value) };
    case undefined:
      throw invalid("the leader does not know this kind of maintenance: upgrade it");
  }
}
