// Waits for the run of a job that a forced update has started, and reports its result.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { type NormalizedService, type NormalizedTask, normalizeTask } from "../../../../proto/model/objects.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { retry } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import type { Change, ServiceProgress } from "./change.ts";
import { tryToConverge } from "./converge.ts";
import { giveUp } from "./undo.ts";

export interface EndedRun {
  /** The tasks that have started, oldest first. */
  readonly taskIds: readonly string[];
  /** 0 if the run is complete. Otherwise that of the task that failed last, or 1. */
  readonly exitCode: number;
}

export interface RunOptions {
  readonly detach?: boolean | undefined;
  /** For a forced run of a job, is awaited once the result is known. It takes the place of a failed task's last output. */
  readonly onRunEnded?: ((run: EndedRun) => Promise<void>) | undefined;
}

/** Throws FailedPrecondition unless the run completes, after stopping what is left of it. */
export async function followRun(
  client: OperationClient,
  { detach, onRunEnded, ...change }: Change & RunOptions,
  onProgress: OnProgress<ServiceProgress>,
): Promise<NormalizedService> {
  const { service } = change;
  reportWarnings(onProgress, change.warnings);
  onProgress({ kind: "accepted", service });
  if (detach === true) return service;
  const jobIteration = forcedIteration(service);
  const setback = await tryToConverge(client, { serviceId: service.id, jobIteration }, onProgress);
  let failure: Error | undefined;
  if (setback !== undefined)
    // Another run is not this command's to stop.
    failure =
      setback.service.jobStatus?.iteration === jobIteration
        ? await giveUp(client, { change, setback, showsOutput: onRunEnded === undefined }, onProgress)
        : preconditionError(setback.reason);
  if (onRunEnded !== undefined) {
    const run = (setback?.tasks ?? (await jobTasks(client, service))).filter(
      (task) => task.jobIteration === jobIteration,
    );
    await onRunEnded(endOf(run, failure === undefined));
  }
  if (failure !== undefined) throw failure;
  return service;
}

export async function jobTasks(client: OperationClient, { id }: NormalizedService): Promise<readonly NormalizedTask[]> {
  const filters = [{ key: "service", values: [id] }];
  const control = await client.control();
  const { tasks } = await retry(client, () => collectPages(control.listTasks({ filters }, { signal: client.signal })));
  return tasks.map(normalizeTask);
}

/** The response to the update may or may not show that the leader has begun the run. */
function forcedIteration({ jobStatus, spec }: NormalizedService): number {
  return (jobStatus?.iteration ?? 0) + Number(jobStatus?.forceUpdate !== spec.task.forceUpdate);
}

function endOf(run: readonly NormalizedTask[], isComplete: boolean): EndedRun {
  const started = run
    .filter(({ runningAtMs, status }) => runningAtMs > 0 || status.container?.exitCode !== undefined)
    .sort((a, b) => a.meta.createdAtMs - b.meta.createdAtMs || a.slot - b.slot);
  const failed = started.findLast(({ status }) => status.state === TaskState.FAILED);
  return { taskIds: started.map(({ id }) => id), exitCode: isComplete ? 0 : failed?.status.container?.exitCode || 1 };
}
