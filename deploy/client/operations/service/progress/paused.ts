// Judges a change that replaces no tasks, such as scaling, while an earlier update is paused. Pure.

import type { NormalizedService, NormalizedTask } from "../../../../../proto/model/objects.ts";
import { slotLabel } from "../../../../../proto/model/task/name.ts";
import { isServing, wantsToRun } from "../../../../../proto/model/task/state.ts";

/**
 * Returns the tasks that count, all as if they had the current version, and the number of slots that the update has
 * left without a running task. Those are excused, unless there are no others.
 */
export function besidePausedUpdate(
  { specVersion, updateStatus }: NormalizedService,
  all: readonly NormalizedTask[],
  changedAtMs: number = Infinity,
): { readonly tasks: readonly NormalizedTask[]; readonly excused: number } {
  const serving = new Set(all.filter(isServing).map(slotLabel));
  const wanted = new Set(all.filter(({ desiredState }) => wantsToRun(desiredState)).map(slotLabel));
  // A slot that the change has added may have the number of one that failed and was scaled away.
  const older = new Set(all.filter(({ meta }) => meta.createdAtMs < changedAtMs).map(slotLabel));
  const failed = new Set(updateStatus?.failedSlots).intersection(wanted).intersection(older).difference(serving);
  if (failed.size === wanted.size) failed.clear();
  const tasks = all.filter((task) => (serving.has(slotLabel(task)) ? isServing(task) : !failed.has(slotLabel(task))));
  return { tasks: tasks.map((task) => ({ ...task, specVersion })), excused: failed.size };
}
