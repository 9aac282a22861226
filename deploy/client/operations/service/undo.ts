// Takes a change back when its command gives up waiting, so that a failed command has no later effect.

import { type SwarmError, isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { type NormalizedService, normalizeService } from "../../../../proto/model/objects.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { isUpdateHeld } from "../../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../../proto/model/service/working-spec.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import { retryOnConflict } from "../../retry-conflict.ts";
import { UNDOING, confirmingLosses } from "../confirm-losses.ts";
import { reportOutput } from "../task/last-output.ts";
import type { Setback } from "./converge.ts";

export interface StoredChange {
  /** Undefined if the change created the service. */
  readonly before: NormalizedService | undefined;
  readonly service: NormalizedService;
  /** The user requested a rollback, so rolling back is not a failure. */
  readonly isRollback?: boolean | undefined;
}

/** Returns the error to report, which says what has become of the change. */
export async function giveUp(
  client: OperationClient,
  { change, setback }: { readonly change: StoredChange; readonly setback: Setback },
  onProgress: OnProgress,
): Promise<SwarmError> {
  const { before, service } = change;
  const failure = (...outcome: string[]): SwarmError => preconditionError([setback.reason, ...outcome].join("\n"));
  if (before?.revision === service.revision) return failure();
  const kept = whyKept(change, setback);
  if (kept !== undefined) return failure(`The change stays in effect, because ${kept}.`);
  if (setback.kind === "exited") await reportOutput(client, lastEndedId(setback), onProgress);
  try {
    if (!(await retryOnConflict(() => undo(client, change))))
      return failure("The change was not undone, because the service has been changed again.");
  } catch (error) {
    if (client.signal.aborted || !isSwarmError(error)) throw error;
    if (error.code === "FailedPrecondition") return failure(`The change stays in effect, because ${error.message}`);
    return failure(`The change may still be in effect, because undoing it failed: ${error.message}`);
  }
  const outcome = before === undefined ? `Service ${service.spec.name} was removed` : "The change was undone";
  return failure(`${outcome}. To keep it while you look for the cause, repeat the command with --detach.`);
}

function whyKept({ before, isRollback, service }: StoredChange, setback: Setback): string | undefined {
  const { jobStatus, specVersion, updateStatus } = setback.service;
  const hasNewTasks = before?.specVersion !== service.specVersion;
  const current = setback.tasks.filter((task) => task.specVersion === specVersion);
  if (isJob(service.spec)) {
    const run = current.filter(({ jobIteration }) => jobIteration === jobStatus?.iteration);
    return run.some(({ runningAtMs, status }) => runningAtMs > 0 || status.state === TaskState.FAILED)
      ? "the job has begun to run"
      : undefined;
  }
  if (before === undefined || !hasNewTasks) return undefined;
  if (setback.kind === "exited" && updateStatus !== undefined) return "the update settings tolerate these failures";
  const hasBegun = isRollback === true && current.some(({ runningAtMs }) => runningAtMs >= service.meta.updatedAtMs);
  return hasBegun ? "undoing it would start the rolled-back version again" : undefined;
}

function lastEndedId({ tasks }: Setback): string {
  const ended = tasks.filter(({ status }) => status.state === TaskState.FAILED || status.state === TaskState.COMPLETE);
  return ended.toSorted((a, b) => b.status.atMs - a.status.atMs)[0]?.id ?? "";
}

/** Returns false if somebody else has changed the service since. */
async function undo(client: OperationClient, { before, service: { id, revision } }: StoredChange): Promise<boolean> {
  const control = await client.control();
  const call = { signal: client.signal };
  const current = normalizeService(await control.getService({ ref: id }, call));
  if (current.revision !== revision) return false;
  if (before === undefined)
    await confirmingLosses(UNDOING, (confirmedLosses) =>
      control.removeService({ ref: id, confirmedLosses, undoesCreate: true }, call),
    );
  else {
    const workingSpec = isUpdateHeld(before.updateStatus) ? workingSpecOf(before) : undefined;
    const earlier = { previousSpec: before.previousSpec, workingSpec };
    const { version } = current.meta;
    await control.updateService({ id, version, spec: undefined, rollbackTo: before.revision, undo: earlier }, call);
  }
  return true;
}
