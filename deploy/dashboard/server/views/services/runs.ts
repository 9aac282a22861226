// Groups a job's stored tasks into runs, with their results.

import type { NormalizedService, NormalizedTask } from "../../../../../proto/model/objects.ts";
import { TaskState, isFailed, isTerminal } from "../../../../../proto/model/task/state.ts";
import type { Status } from "../../../api/common.ts";
import type { JobRun, RunTask } from "../../../api/services.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";
import { taskRow } from "../task-row.ts";
import { firstByRank, slotsOf } from "./slots.ts";

const RUNS_MAX = 20;
const TASKS_MAX = 10;

/** The result of one run's tasks. A slot's last attempt decides. */
export function runStatus(tasks: readonly NormalizedTask[]): Status {
  const states = slotsOf(tasks).map(({ current }) => current.status.state);
  if (states.length === 0) return { tone: "neutral", label: "Not run" };
  if (states.includes(TaskState.RUNNING)) return { tone: "busy", label: "Running" };
  if (!states.every(isTerminal)) {
    if (tasks.some(({ status }) => isFailed(status.state))) return { tone: "warning", label: "Retrying" };
    return { tone: tasks.some(({ status }) => status.error !== "") ? "warning" : "busy", label: "Pending" };
  }
  if (states.every((state) => state === TaskState.COMPLETE)) return { tone: "ok", label: "Complete" };
  return states.some(isFailed) ? { tone: "error", label: "Failed" } : { tone: "neutral", label: "Stopped" };
}

/** Newest first. */
export function jobRuns(
  snapshot: Snapshot,
  { id }: NormalizedService,
): { readonly total: number; readonly runs: readonly JobRun[] } {
  const all = [...Map.groupBy(snapshot.tasksOf(id), (task) => task.jobIteration)].sort(([a], [b]) => b - a);
  const runs = all.slice(0, RUNS_MAX).map(([number, tasks]): JobRun => {
    const startedAtMs = tasks.reduce((least, task) => Math.min(least, task.meta.createdAtMs), Infinity);
    const endedAtMs = tasks.reduce((most, task) => Math.max(most, task.endedAtMs), startedAtMs);
    const sorted = slotsOf(tasks).flatMap(({ current, others }) => [current, ...others]);
    const listed = firstByRank(sorted, TASKS_MAX, ({ status }) => Number(status.state === TaskState.COMPLETE));
    return {
      number,
      status: runStatus(tasks),
      startedAtMs,
      durationMs: tasks.every(({ status }) => isTerminal(status.state)) ? endedAtMs - startedAtMs : undefined,
      taskCount: tasks.length,
      tasks: listed.map((task) => runTask(snapshot, task)),
    };
  });
  return { total: all.length, runs };
}

function runTask(snapshot: Snapshot, task: NormalizedTask): RunTask {
  return { ...taskRow(snapshot, task), exitCode: task.status.container?.exitCode };
}
