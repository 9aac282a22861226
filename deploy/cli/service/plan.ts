// `--plan` of `service create`, `service update` and `node drain`: prints the changes and the task placement without
// applying them.

import {
  type PlanServiceRequest,
  type PlanServiceResponse,
  type PlannedTask,
  PlannedTask_Action,
} from "../../../proto/gen/control.ts";
import { normalizeNode } from "../../../proto/model/objects.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";
import { type Context, print, warn } from "../context.ts";
import { table } from "../format/table.ts";

const ACTIONS: Readonly<Record<PlannedTask_Action, { readonly sign: string; readonly done: string }>> = {
  [PlannedTask_Action.KEEP]: { sign: "=", done: "kept" },
  [PlannedTask_Action.CREATE]: { sign: "+", done: "created" },
  [PlannedTask_Action.REPLACE]: { sign: "~", done: "replaced" },
  [PlannedTask_Action.REMOVE]: { sign: "-", done: "removed" },
};

export const PLAN_HELP = "Show the changes and task placement without applying them";

/** `id` is empty for a service that is to be created. */
export async function showPlan(context: Context, change: PlanServiceRequest): Promise<void> {
  const control = await context.control();
  await printPlan(context, await control.planService(change, { signal: context.signal }));
}

export async function printPlan(context: Context, plan: PlanServiceResponse): Promise<void> {
  const control = await context.control();
  const { nodes } = await collectPages(control.listNodes({ filters: [] }, { signal: context.signal }));
  const names = new Map(nodes.map(normalizeNode).map(({ id, description }) => [id, description.hostname]));
  for (const warning of plan.warnings) warn(context, warning);
  const nameOf = (id: string): string => names.get(id) ?? id;
  if (context.page === undefined) print(context, planText(plan, nameOf));
  else context.page.showTasks(plan, nameOf);
}

export function planText({ differences, tasks }: PlanServiceResponse, nameOf: (nodeId: string) => string): string {
  const changes = differences.length === 0 ? ["No changes."] : differences;
  const rows = tasks.map((task) => [
    ACTIONS[task.action].sign,
    task.name,
    nodeText(task, nameOf),
    ...(task.error === "" ? [] : [task.error]),
  ]);
  const placed = rows.length === 0 ? "" : `\n${table([["", "TASK", "NODE", "WHY NOT"], ...rows])}`;
  return `${changes.map((line) => `${line}\n`).join("")}${placed}\n${taskSummary(tasks)} Nothing was changed.\n`;
}

export function taskSummary(tasks: readonly PlannedTask[]): string {
  const counts = Object.values(PlannedTask_Action).flatMap((action) => {
    const count = tasks.filter((task) => task.action === action).length;
    return count === 0 ? [] : [`${count} ${ACTIONS[action].done}`];
  });
  return counts.length === 0 ? "No tasks." : `Tasks: ${counts.join(", ")}.`;
}

export function nodeText({ action, nodeId, newNodeId }: PlannedTask, nameOf: (nodeId: string) => string): string {
  const [before, after] = [nodeId, newNodeId].map((id) => (id === "" ? "nowhere" : nameOf(id)));
  if (action === PlannedTask_Action.CREATE) return after ?? "";
  if (action === PlannedTask_Action.REMOVE || before === after) return before ?? "";
  return `${before ?? ""} -> ${after ?? ""}`;
}
