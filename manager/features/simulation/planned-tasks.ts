// Builds the rows of a plan, one per slot, from the desired tasks before and after a simulation.

import { type PlannedTask, PlannedTask_Action } from "../../../proto/gen/control.ts";
import type { NormalizedTask } from "../../../proto/model/objects.ts";
import { isMoveCause } from "../../../proto/model/service/move-plan.ts";
import { taskName } from "../../../proto/model/task/name.ts";
import { TaskState } from "../../../proto/model/task/state.ts";
import { slotKey } from "../../persistence/store/slot-name.ts";
import { compareText } from "../../../proto/base/text.ts";

const NEEDED = "too few tasks of its service would be running: lower --min-available";

/**
 * Both lists must have the older task of a slot first. If `holdsBack` is true for a successor that has no node, the
 * running task is shown as kept rather than replaced.
 */
export function plannedTasks(
  tasks: { readonly present: readonly NormalizedTask[]; readonly future: readonly NormalizedTask[] },
  holdsBack: (successor: NormalizedTask) => boolean,
): PlannedTask[] {
  const present = Map.groupBy(tasks.present, slotKey);
  const future = Map.groupBy(tasks.future, slotKey);
  const slots = [...new Map([...tasks.present, ...tasks.future].map((task) => [slotKey(task), task]))];
  slots.sort(
    ([, a], [, b]) => compareText(a.serviceName, b.serviceName) || a.slot - b.slot || compareText(a.nodeId, b.nodeId),
  );
  return slots.map(([key, any]) => {
    const [had = [], will = []] = [present.get(key), future.get(key)];
    const before = had.findLast(isPlaced) ?? had.at(-1);
    const newest = will.at(-1);
    const isWaiting = newest !== undefined && !isPlaced(newest);
    const needed =
      !isWaiting && isMoveCause(newest?.cause) ? will.find(({ id }) => id === newest?.replaces) : undefined;
    const after = isWaiting && holdsBack(newest) ? (will.findLast(isPlaced) ?? newest) : (needed ?? newest);
    return {
      action: actionOf({ before, after }),
      name: taskName(any),
      nodeId: before !== undefined && isPlaced(before) ? before.nodeId : "",
      newNodeId: after !== undefined && isPlaced(after) ? after.nodeId : "",
      error: isWaiting ? newest.status.error : needed === undefined ? "" : NEEDED,
    };
  });
}

function isPlaced({ status }: NormalizedTask): boolean {
  return status.state >= TaskState.ASSIGNED;
}

function actionOf(pair: {
  readonly before: NormalizedTask | undefined;
  readonly after: NormalizedTask | undefined;
}): PlannedTask_Action {
  const { before, after } = pair;
  if (before === undefined) return PlannedTask_Action.CREATE;
  if (after === undefined) return PlannedTask_Action.REMOVE;
  return before.id === after.id ? PlannedTask_Action.KEEP : PlannedTask_Action.REPLACE;
}
