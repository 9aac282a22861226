// Plans an action for the page, or describes it if its operation has no plan.

import { plural } from "../../../../proto/base/text.ts";
import { specDifferences } from "../../../../proto/model/service/spec-diff.ts";
import { isRollback, isUpdateHeld } from "../../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../../proto/model/service/working-spec.ts";
import type { OperationClient } from "../../../client/operation.ts";
import { currentService } from "../../../client/operations/service/change.ts";
import { networkNameResolver } from "../../../client/queries/network-names.ts";
import { type Caller, type Planned, operationClient, operationOf } from "./operations.ts";
import { sanitizeText } from "../../../../proto/base/sanitize.ts";
import { parseCanary } from "../../../../proto/fields/text-forms.ts";
import { movePlanText } from "../../../client/operations/volume/move-text.ts";
import { PlannedTask_Action } from "../../../../proto/gen/control.ts";
import { planLines, planSummary } from "../../../client/operations/stack/report.ts";
import { nodeText, taskSummary } from "../../../client/operations/service/plan.ts";
import type { Action, Plan, PlannedTaskRow } from "../../api/actions.ts";
import { type Target, digestOf } from "./target.ts";

const ROWS_MAX = 500;
const LINE_MAX = 2_000;

const RELEASED =
  "This also continues the update that is on hold. The remaining tasks get its changes, unless this plan replaces them:";

const CHANGES: Readonly<Record<PlannedTask_Action, PlannedTaskRow["change"]>> = {
  [PlannedTask_Action.KEEP]: "Keep",
  [PlannedTask_Action.CREATE]: "Create",
  [PlannedTask_Action.REPLACE]: "Replace",
  [PlannedTask_Action.REMOVE]: "Remove",
};

const NOTES: Readonly<Partial<Record<Action["kind"], string>>> = {
  restart: "The tasks are replaced according to the service's update settings.",
  run: "The job runs again now. A schedule, if it has one, stays as it is.",
  promote: "The update continues, and replaces the remaining tasks with the canary's version.",
  pause: "The update replaces no more tasks until it is resumed. Tasks that are already updated stay.",
  resume: "The update continues with the remaining tasks. Those that have already failed are not retried.",
  drain: "The node gets no new tasks. Its tasks move to other nodes, and those of jobs and global services stop.",
  activate: "The node can get tasks again, starting with those of global services and those that wait for a node.",
};

export async function planAction(caller: Caller, { action, state }: Target): Promise<Plan> {
  const client = operationClient(caller);
  const warnings: string[] = [];
  const print = (text: string): void => void warnings.push(sanitizeText(text).trimEnd());
  const planned = await operationOf(action, caller.env, { print }).plan?.(client);
  if (planned !== undefined && "tasks" in planned) {
    if (planned.moves !== undefined && planned.moves.volumes.length > 0) print(movePlanText(planned.moves));
    for (const warning of planned.warnings) print(warning);
  }
  const found = describe(action, planned);
  const { summary, tasks } = found;
  const released = await releasedChanges(client, action, found.changes.length > 0);
  const isSteering = action.kind === "promote" || action.kind === "resume";
  const changes = isSteering ? released : found.changes;
  if (!isSteering && released.length > 0) warnings.unshift([RELEASED, ...released].join("\n"));
  // A drain warns of data that stays behind. Other warnings follow the status of tasks.
  const token = digestOf([action, state, changes, released, action.kind === "drain" ? warnings : []]);
  const rank = ({ change, error }: PlannedTaskRow): number => (error === "" ? 1 + Number(change === "Keep") : 0);
  return {
    token,
    note: noteOf(action),
    changes: changes.slice(0, ROWS_MAX).map(shortened),
    tasks: tasks.toSorted((a, b) => rank(a) - rank(b)).slice(0, ROWS_MAX),
    summary,
    warnings: warnings.slice(0, ROWS_MAX).map(shortened),
    omitted: [changes, tasks, warnings].reduce((sum, { length }) => sum + Math.max(0, length - ROWS_MAX), 0),
  };
}

export function shortened(line: string): string {
  return line.length > LINE_MAX ? `${line.slice(0, LINE_MAX)}…` : line;
}

function describe(action: Action, planned: Planned | undefined): Pick<Plan, "changes" | "tasks" | "summary"> {
  // A job's plan has no tasks of its next run.
  if (planned === undefined || action.kind === "run") return { changes: [], tasks: [], summary: "" };
  if ("steps" in planned) return { changes: planLines(planned.steps), tasks: [], summary: planSummary(planned.steps) };
  const { differences, nodeNames, tasks } = planned;
  const rows = tasks.map((task) => {
    const node = nodeText(task, (id) => nodeNames.get(id) ?? id);
    return { change: CHANGES[task.action], name: task.name, node, error: task.error };
  });
  const unchanged = differences.length === 0 && "service" in action ? "No settings change. " : "";
  return { changes: differences, tasks: rows, summary: unchanged + taskSummary(tasks) };
}

function noteOf(action: Action): string {
  if (action.kind !== "image" || action.canary === "") return NOTES[action.kind] ?? "";
  const count = parseCanary(action.canary);
  return `Only ${count} ${plural(count, "task is", "tasks are")} replaced now. The rest of this plan waits until you promote the canary.`;
}

/**
 * Describes an update that is paused or waits for a promotion. A plan compares with the stored specification, so it
 * lacks this update's changes although the action may spread them to all tasks. Returns the changes of the held update
 * that the action lets continue. `isChange` is false if it changes no setting.
 */
async function releasedChanges(client: OperationClient, action: Action, isChange: boolean): Promise<readonly string[]> {
  if (!("service" in action)) return [];
  const service = await currentService(client, action.service);
  const { previousSpec, spec, updateStatus } = service;
  const before = isRollback(updateStatus) ? previousSpec : workingSpecOf(service);
  if (before === undefined || !isUpdateHeld(updateStatus)) return [];
  if (!releases(action, { isChange, hasCanary: (updateStatus?.canary ?? 0) > 0 })) return [];
  const named = await networkNameResolver(client);
  return specDifferences(named(before), named(spec));
}

function releases(
  action: Action,
  { hasCanary, isChange }: Readonly<Record<"hasCanary" | "isChange", boolean>>,
): boolean {
  if (action.kind === "promote" || action.kind === "resume") return true;
  if (action.kind === "pause" || action.kind === "rollback") return false;
  // Submitting the same specification again resumes a paused update.
  if (!isChange) return !hasCanary;
  return action.kind !== "scale" && (action.kind !== "image" || action.canary === "");
}
