// `--plan` of `service create`, `service update` and `node drain`: prints the changes and the task placement without
// applying them.

import { type TaskPlan, TASK_ACTIONS, nodeText, taskSummary } from "../../client/operations/service/plan.ts";
import { type Context, print, warn } from "../context.ts";
import { table } from "../../client/describe/table.ts";

export const PLAN_HELP = "Show the changes and task placement without applying them";

export function printPlan(context: Context, { differences, nodeNames, tasks, warnings }: TaskPlan): void {
  for (const warning of warnings) warn(context, warning);
  const changes = differences.length === 0 ? ["No changes."] : differences;
  const rows = tasks.map((task) => [
    TASK_ACTIONS[task.action].sign,
    task.name,
    nodeText(task, (id) => nodeNames.get(id) ?? id),
    ...(task.error === "" ? [] : [task.error]),
  ]);
  const placed = rows.length === 0 ? "" : `\n${table([["", "TASK", "NODE", "WHY NOT"], ...rows])}`;
  print(context, `${changes.join("\n")}\n${placed}\n${taskSummary(tasks)} Nothing was changed.`);
}
