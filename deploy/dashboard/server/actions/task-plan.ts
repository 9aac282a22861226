// Converts a plan of tasks for the page.

import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import { PlannedTask_Action } from "../../../../proto/gen/control.ts";
import { type TaskPlan, nodeText, taskSummary } from "../../../client/operations/service/plan.ts";
import { movePlanText } from "../../../client/operations/volume/move-text.ts";
import type { Plan, PlannedTaskRow } from "../../api/actions.ts";

const CHANGES: Readonly<Record<PlannedTask_Action, PlannedTaskRow["change"]>> = {
  [PlannedTask_Action.KEEP]: "Keep",
  [PlannedTask_Action.CREATE]: "Create",
  [PlannedTask_Action.REPLACE]: "Replace",
  [PlannedTask_Action.REMOVE]: "Remove",
};

export function describeTasks(
  planned: TaskPlan,
): Pick<Plan, "changes" | "tasks" | "summary"> & { readonly warnings: readonly WarningText[] } {
  const { differences, moves, nodeNames, tasks, warnings } = planned;
  const rows = tasks.map((task) => {
    const node = nodeText(task, (id) => nodeNames.get(id) ?? id);
    return { change: CHANGES[task.action], name: task.name, node, error: task.error };
  });
  const moved = moves !== undefined && moves.volumes.length > 0 ? [asWarning("plan-effect", movePlanText(moves))] : [];
  return { changes: differences, tasks: rows, summary: taskSummary(tasks), warnings: [...moved, ...warnings] };
}
