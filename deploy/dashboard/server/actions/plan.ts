// Plans an action with the CLI's `--plan`, or describes it if its command has none.

import { never } from "../../../../proto/base/assert.ts";
import { PlannedTask_Action } from "../../../../proto/gen/control.ts";
import type { Context } from "../../../cli/context.ts";
import { planLines, planSummary } from "../../../client/operations/stack/report.ts";
import { nodeText, taskSummary } from "../../../client/operations/service/plan.ts";
import { parseCanary } from "../../../cli/service/update.ts";
import { planRollbackService } from "../../../client/operations/service/rollback.ts";
import type { Action, Plan, PlannedTaskRow } from "../../api/actions.ts";
import { type Caller, contextFor, runCli } from "./cli.ts";
import { type CliCommand, commandOf } from "./command.ts";
import { releasedChanges } from "./held.ts";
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
  const command = commandOf(action);
  const warnings: string[] = [];
  let found: Pick<Plan, "changes" | "tasks" | "summary"> = { changes: [], tasks: [], summary: "" };
  const context = contextFor(caller, command, {
    onOutput: (text) => warnings.push(text),
    showSteps: (steps) => (found = { changes: planLines(steps), tasks: [], summary: planSummary(steps) }),
    showTasks: ({ differences, tasks }, nameOf) => {
      const rows = tasks.map((task) => {
        const { action: change, error, name } = task;
        return { change: CHANGES[change], name, node: nodeText(task, nameOf), error };
      });
      const isUnchanged = differences.length === 0 && "service" in action;
      const summary = `${isUnchanged ? "No settings change. " : ""}${taskSummary(tasks)}`;
      // A job's plan has no tasks of its next run.
      found = action.kind === "run" ? found : { changes: differences, tasks: rows, summary };
    },
  });
  await showPlanOf(context, action, command);
  const { summary, tasks } = found;
  const released = await releasedChanges(context, action, found.changes.length > 0);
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

async function showPlanOf(context: Context, action: Action, command: CliCommand): Promise<void> {
  switch (action.kind) {
    case "promote":
    case "pause":
    case "resume":
    case "activate":
      return undefined;
    case "rollback":
      return showRollbackPlan(context, action.service, action.revision);
    case "scale":
    case "image":
    case "env":
    case "limits":
    case "restart":
    case "run":
    case "drain":
    case "deploy":
      return runCli(context, { ...command, words: [...command.words.filter((word) => word !== "--wait"), "--plan"] });
    default:
      return never(action);
  }
}

async function showRollbackPlan(context: Context, ref: string, revision: number): Promise<void> {
  const plan = await planRollbackService(context, { ref, revision });
  context.page?.showTasks(plan, (id) => plan.nodeNames.get(id) ?? id);
}

function noteOf(action: Action): string {
  if (action.kind !== "image" || action.canary === "") return NOTES[action.kind] ?? "";
  const count = parseCanary(action.canary);
  return `Only ${count === 1 ? "1 task is" : `${count} tasks are`} replaced now. The rest of this plan waits until you promote the canary.`;
}
