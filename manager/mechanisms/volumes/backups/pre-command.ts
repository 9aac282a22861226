// Decides in which task a schedule's pre-backup command runs, or why it cannot.

import type { BackupState } from "../../../../proto/gen/backups.ts";
import type { TaskCommand } from "../../../../proto/gen/volume-jobs.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { isOutdated } from "../../../../proto/model/task/outdated.ts";
import { TaskState, wantsToRun } from "../../../../proto/model/task/state.ts";
import { mountedBy } from "../../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { schedulesOfRun } from "./runs.ts";
import { liveTasksOn, ownersOf } from "./users.ts";

const DEFAULT_TIMEOUT_MS = 3_600_000;

type Outcome = { readonly command?: TaskCommand } | { readonly error: string };

/** A service that was stopped on purpose has nothing to dump, so its volume is backed up without the command. */
export function preCommandOf(tx: ReadTx, state: BackupState, copy: NormalizedVolumeCopy): Outcome {
  const run = schedulesOfRun(state).find(({ schedule }) => schedule.preCommand !== undefined);
  const wanted = run?.schedule.preCommand;
  if (run === undefined || wanted === undefined) return {};
  const cannot = (reason: string): Outcome => ({ error: `the pre-backup command cannot run: ${reason}` });
  // A service's schedule never reaches into another service.
  const name = run.service || wanted.service;
  const writers = new Set(ownersOf(tx, copy.name).map((owner) => owner.service));
  const [service, other] = [...writers].filter(({ spec }) => name === "" || spec.name === name);
  if (service === undefined)
    return cannot(
      `no service ${name === "" ? "" : `${name} `}with one task writes to volume ${copy.name}; change the schedule`,
    );
  if (other !== undefined) return cannot("several services write to the volume; choose one with --pre-command-service");
  const task = liveTasksOn(tx, copy).find(
    (each) => each.serviceId === service.id && each.status.state === TaskState.RUNNING,
  );
  if (task === undefined) {
    const isWanted = tx.tasks
      .byService(service.id)
      .some((each) => wantsToRun(each.desiredState) && mountedBy(each).includes(copy.name));
    return isWanted ? cannot(`its task is not running; see "tsswarm why ${service.spec.name}"`) : {};
  }
  // An outdated task may have privileges that the deployer who wrote the command lacks, so the command must not run in
  // it.
  if (run.stack !== "" && isOutdated(tx, task, service))
    return cannot(`task ${taskName(task)} is outdated; finish the service's update, or roll it back`);
  return { command: { taskId: task.id, args: wanted.args, timeoutMs: wanted.timeoutMs || DEFAULT_TIMEOUT_MS } };
}
