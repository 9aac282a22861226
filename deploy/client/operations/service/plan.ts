// Gets the plan of a change to services or nodes, and describes its tasks.

import {
  type PlanServiceRequest,
  type PlanServiceResponse,
  type PlannedTask,
  PlannedTask_Action,
} from "../../../../proto/gen/control.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { type ValueOptions, shownDifferences } from "../../../../proto/model/service/hidden-values.ts";
import type { OperationClient } from "../../operation.ts";
import { specCall } from "./images.ts";

export interface TaskPlan extends PlanServiceResponse {
  /** Host names by node ID. */
  readonly nodeNames: ReadonlyMap<string, string>;
}

export const TASK_ACTIONS: Readonly<Record<PlannedTask_Action, { readonly sign: string; readonly done: string }>> = {
  [PlannedTask_Action.KEEP]: { sign: "=", done: "kept" },
  [PlannedTask_Action.CREATE]: { sign: "+", done: "created" },
  [PlannedTask_Action.REPLACE]: { sign: "~", done: "replaced" },
  [PlannedTask_Action.REMOVE]: { sign: "-", done: "removed" },
};

export async function planService(
  client: OperationClient,
  change: PlanServiceRequest,
  options?: ValueOptions,
): Promise<TaskPlan> {
  const plan = await (await client.control()).planService(change, specCall(client));
  return withNodeNames(client, { ...plan, differences: shownDifferences(plan.differences, options) });
}

export async function withNodeNames(client: OperationClient, plan: PlanServiceResponse): Promise<TaskPlan> {
  const control = await client.control();
  const { nodes } = await collectPages(control.listNodes({ filters: [] }, { signal: client.signal }));
  return { ...plan, nodeNames: new Map(nodes.map(({ id, description }) => [id, description?.hostname ?? ""])) };
}

export function taskSummary(tasks: readonly PlannedTask[]): string {
  const counts = Object.values(PlannedTask_Action).flatMap((action) => {
    const count = tasks.filter((task) => task.action === action).length;
    return count === 0 ? [] : [`${count} ${TASK_ACTIONS[action].done}`];
  });
  return counts.length === 0 ? "No tasks." : `Tasks: ${counts.join(", ")}.`;
}

export function nodeText({ action, nodeId, newNodeId }: PlannedTask, nameOf: (nodeId: string) => string): string {
  const [before, after] = [nodeId, newNodeId].map((id) => (id === "" ? "nowhere" : nameOf(id)));
  if (action === PlannedTask_Action.CREATE) return after ?? "";
  if (action === PlannedTask_Action.REMOVE || before === after) return before ?? "";
  return `${before ?? ""} -> ${after ?? ""}`;
}
