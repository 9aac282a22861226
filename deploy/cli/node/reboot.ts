// `tsswarm node reboot`: plans, starts, shows or cancels a rolling reboot.

import { invalid } from "../../../proto/base/errors.ts";
import { parseDuration } from "../../../proto/base/units.ts";
import { MaintenanceStep_State as Step } from "../../../proto/gen/maintenance.ts";
import { table } from "../../client/describe/table.ts";
import { type StepProgress, endMaintenance } from "../../client/operations/maintenance/follow.ts";
import { type RebootPlan, rebootNodes } from "../../client/operations/maintenance/reboot.ts";
import { type Context, print } from "../context.ts";
import { leaveInBackground, printing } from "../progress.ts";
import { printStatus, printStep, printSummary } from "../system/maintenance-view.ts";

export interface RebootOptions {
  readonly all?: boolean;
  readonly force?: boolean;
  readonly plan?: boolean;
  readonly allowDowntime?: boolean;
  readonly monitor?: string;
  readonly detach?: boolean;
  readonly status?: boolean;
  readonly format?: string;
  readonly cancel?: boolean;
}

export async function reboot(context: Context, nodeRefs: readonly string[], options: RebootOptions): Promise<void> {
  const { cancel = false, detach, format, monitor, plan = false, status = false } = options;
  if ((status || cancel) && nodeRefs.length > 0) throw invalid("--status and --cancel take no nodes");
  if (status) return printStatus(context, format);
  if (format !== undefined) throw invalid("--format needs --status");
  const monitorMs = monitor === undefined ? 0 : parseDuration(monitor);
  if (monitor !== undefined && monitorMs <= 0) throw invalid("invalid --monitor: it must be longer than 0");
  let events = 0;
  const show = printing<RebootPlan | StepProgress>(context, (event) => {
    events += 1;
    if (event.kind === "step") printStep(context, event);
    else print(context, planText(event));
  });
  try {
    const result = cancel
      ? await endMaintenance(context, { how: "cancel", detach }, show)
      : await rebootNodes(context, { ...options, nodeRefs, monitorMs }, show);
    if (!plan && result.steps.length > 0) printSummary(context, result);
  } catch (error) {
    if (events === 0) throw error;
    leaveInBackground(context, error, "Use `tsswarm node reboot --status` to check progress.");
  }
}

function planText({ effects, maintenance: { steps } }: RebootPlan): string {
  if (steps.length === 0) return "No node needs a reboot. Add --force to reboot them anyway.";
  const rows = steps.flatMap(({ message, nodeId, nodeName, state }) => {
    const own = effects.filter((effect) => effect.nodeId === nodeId);
    if (state === Step.SKIPPED) return [[nodeName, "no", `skipped: ${message}`]];
    if (own.length === 0) return [[nodeName, "no", ""]];
    return own.map(({ downtimeKey, text }) => [nodeName, downtimeKey === "" ? "no" : "yes", text]);
  });
  return table([["NODE", "DOWNTIME", "EFFECT"], ...rows]);
}
