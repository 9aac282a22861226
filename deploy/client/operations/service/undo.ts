// Takes a change back when its command gives up waiting, so that a failed command has no later effect.

import { type ErrorCode, type SwarmError, isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import type { UndoRequest } from "../../../../proto/gen/control.ts";
import { Service } from "../../../../proto/gen/objects.ts";
import { type NormalizedService, normalizeService } from "../../../../proto/model/objects.ts";
import { isJob, replicasOf, scheduleOf } from "../../../../proto/model/service/mode.ts";
import { isPaused, isUpdateHeld } from "../../../../proto/model/service/update-plan.ts";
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

const TOLERATED = "the update settings tolerate these failures";
const REJECTIONS: readonly ErrorCode[] = ["FailedPrecondition", "InvalidArgument", "AlreadyExists", "NotFound"];
const CHANGED_AGAIN = "The change was not undone, because the service has been changed again.";

/** Returns the error to report, which says what has become of the change. */
export async function giveUp(
  client: OperationClient,
  {
    change,
    setback,
    showsOutput = true,
  }: { readonly change: StoredChange; readonly setback: Setback; readonly showsOutput?: boolean },
  onProgress: OnProgress,
): Promise<SwarmError> {
  const { before, service } = change;
  const failure = (...outcome: string[]): SwarmError => preconditionError([setback.reason, ...outcome].join("\n"));
  if (before?.revision === service.revision) return failure();
  const kept = whyKept(change, setback);
  if (kept === TOLERATED) return failure(`The change stays in effect, because ${kept}.`);
  if (setback.kind === "exited" && showsOutput) await reportOutput(client, lastEndedId(setback), onProgress);
  try {
    return failure(kept === undefined ? await undo(client, change) : await stop(client, change, `${kept}.`));
  } catch (error) {
    if (client.signal.aborted || !isSwarmError(error)) throw error;
    // 0.4.0 rejects a request without a spec. Its rollback is no substitute: it ignores converted data and reruns jobs.
    if (error.code === "InvalidArgument")
      return failure(
        `The change stays in effect, because the cluster cannot undo it until it is upgraded. See "tsswarm service ps ${service.spec.name}", and roll it back or remove it.`,
      );
    return failure(`The change may still be in effect, because undoing it failed: ${error.message}`);
  }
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
  if (setback.kind === "exited" && updateStatus !== undefined) return TOLERATED;
  const hasBegun = isRollback === true && current.some(({ runningAtMs }) => runningAtMs >= service.meta.updatedAtMs);
  return hasBegun ? "undoing it would start the rolled-back version again" : undefined;
}

function lastEndedId({ tasks }: Setback): string {
  const ended = tasks.filter(({ status }) => status.state === TaskState.FAILED || status.state === TaskState.COMPLETE);
  return ended.toSorted((a, b) => b.status.atMs - a.status.atMs)[0]?.id ?? "";
}

/** Returns what has become of the change. */
async function undo(client: OperationClient, change: StoredChange): Promise<string> {
  const { before, service } = change;
  const control = await client.control();
  const workingSpec = before && isUpdateHeld(before.updateStatus) ? workingSpecOf(before) : undefined;
  const wasPaused = isPaused(before?.updateStatus) && before.updateStatus.canary === 0;
  let notes: readonly string[] = [];
  try {
    const isUndone = await unlessChanged(client, service, async (current) => {
      if (before === undefined)
        await confirmingLosses(UNDOING, (confirmedLosses) =>
          control.removeService({ ref: service.id, confirmedLosses, undoesCreate: true }, { signal: client.signal }),
        );
      else notes = (await send(client, current, { previousSpec: before.previousSpec, workingSpec, wasPaused })).notes;
      return true;
    });
    if (isUndone === undefined) return CHANGED_AGAIN;
  } catch (error) {
    if (!isSwarmError(error) || !REJECTIONS.includes(error.code) || before === undefined) throw error;
    return stop(client, change, error.message);
  }
  const outcome = before === undefined ? `Service ${service.spec.name} was removed` : "The change was undone";
  return `${[outcome, ...notes].join(", but ")}. To keep it while you look for the cause, repeat the command with --detach.`;
}

/** Lets a change that must stay go no further, and returns what is in effect. */
async function stop(client: OperationClient, { service }: StoredChange, why: string): Promise<string> {
  const stopped = await unlessChanged(
    client,
    service,
    async (current) => (await send(client, current, { onlyStops: true })).service,
  );
  if (stopped === undefined) return CHANGED_AGAIN;
  const { name } = service.spec;
  const lines = [`The change stays in effect, because ${why}`];
  if (isJob(service.spec))
    lines.push(
      `Its tasks were stopped, and no more start${scheduleOf(service.spec) === undefined ? "" : " before its next scheduled run"}. To run it again, use "tsswarm service update --force ${name}".`,
    );
  else {
    const [requested, left] = [replicasOf(service.spec), replicasOf(stopped.spec)];
    if (left !== requested) lines.push(`The service has ${left} replicas instead of ${requested}.`);
    if (isPaused(stopped.updateStatus))
      lines.push(`The tasks that it has not reached keep their version until "tsswarm service resume ${name}".`);
    lines.push(`Replicas that are down are still restarted: see "tsswarm service ps ${name}".`);
  }
  return lines.join("\n");
}

async function send(
  client: OperationClient,
  { id, meta }: NormalizedService,
  undo: UndoRequest,
): Promise<{ readonly service: NormalizedService; readonly notes: readonly string[] }> {
  const control = await client.control();
  const request = { id, version: meta.version, spec: undefined, undo };
  const { service = Service.create(), warnings } = await control.updateService(request, { signal: client.signal });
  return { service: normalizeService(service), notes: warnings };
}

/** Returns undefined if somebody else has changed the service since. */
function unlessChanged<T>(
  client: OperationClient,
  { id, revision }: NormalizedService,
  action: (current: NormalizedService) => Promise<T>,
): Promise<T | undefined> {
  return retryOnConflict(async () => {
    const control = await client.control();
    const current = normalizeService(await control.getService({ ref: id }, { signal: client.signal }));
    return current.revision === revision ? action(current) : undefined;
  });
}
