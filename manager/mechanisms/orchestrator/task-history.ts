// Decides which exited tasks of a slot to delete: those over the count limit, over the slot's share of the service's
// byte limit, or too old. The share is computed from the service's spec, so each slot is judged independently.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { type Cluster, Task } from "../../../proto/gen/objects.ts";
import { encoded } from "../../../proto/model/encoded.ts";
import { DEFAULTS } from "../../../proto/model/defaults.ts";
import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { completionsOf, replicasOf } from "../../../proto/model/service/mode.ts";
import { isTerminal, wantsToRun } from "../../../proto/model/task/state.ts";

export interface HistoryLimits {
  /** Per slot, including tasks that have not exited. */
  readonly tasksMax: number;
  /** Per service, counting exited tasks. */
  readonly bytesMax: number;
  readonly ageMaxMs: number;
}

export function historyLimits(cluster: Pick<Cluster, "spec"> | undefined): HistoryLimits {
  const { taskHistoryLimit, taskHistoryBytes, taskHistoryAgeMs } = cluster?.spec ?? {};
  return {
    tasksMax: taskHistoryLimit ?? DEFAULTS.taskHistoryLimit,
    bytesMax: taskHistoryBytes ?? DEFAULTS.taskHistoryBytes,
    ageMaxMs: taskHistoryAgeMs ?? DEFAULTS.taskHistoryAgeMs,
  };
}

/** Returns how many slots share the service's byte limit. `nodes` is the number of nodes. */
export function slotsSharing(service: NormalizedService, nodes: number): number {
  return Math.max(1, replicasOf(service.spec) ?? completionsOf(service.spec) ?? nodes);
}

export interface HistoryVerdict {
  readonly forgotten: readonly NormalizedTask[];
  /** When the next task expires, or null if none will. */
  readonly next: UnixMs | null;
}

/**
 * Takes all tasks of one slot, in any order. Always keeps tasks that are live or should run, and the newest, which
 * records whether the slot has finished.
 */
export function expiredTasks(
  tasks: readonly NormalizedTask[],
  options: { readonly bounds: HistoryLimits; readonly slots: number; readonly now: UnixMs },
): HistoryVerdict {
  const { bounds, now } = options;
  const oldestFirst = [...tasks].sort((a, b) => a.generation - b.generation);
  const ended = oldestFirst
    .slice(0, -1)
    .filter((task) => isTerminal(task.status.state) && !wantsToRun(task.desiredState));
  const over = Math.max(0, tasks.length - Math.max(bounds.tasksMax, 1));
  const share = bounds.bytesMax / options.slots;
  const forgotten: NormalizedTask[] = [];
  let next: UnixMs | null = null;
  let bytes = 0;
  // Go from newest to oldest: once a task does not fit, no older one does.
  for (const [rank, task] of [...ended.entries()].reverse()) {
    bytes += encoded(Task, task).byteLength;
    const tooOldAt = endedAt(task) + bounds.ageMaxMs;
    if (rank < over || bytes > share || tooOldAt <= now) forgotten.push(task);
    else if (next === null || tooOldAt < next) next = tooOldAt;
  }
  return { forgotten, next };
}

/** Prefers the time recorded by the managers' clock. */
function endedAt({ endedAtMs, status }: NormalizedTask): UnixMs {
  return endedAtMs === 0 ? status.atMs : endedAtMs;
}
