// Prints the progress and the status of an upgrade or a rolling reboot.

import { sanitizeLine } from "../../../proto/base/sanitize.ts";
import { capitalize } from "../../../proto/base/text.ts";
import { humanDuration } from "../../../proto/base/units.ts";
import type { Maintenance } from "../../../proto/gen/maintenance.ts";
import { MAINTENANCE_STATES, finishesAtMs, maintenanceSummary, stepState } from "../../client/describe/maintenance.ts";
import { table } from "../../client/describe/table.ts";
import { type StepProgress, getMaintenance } from "../../client/operations/maintenance/follow.ts";
import { type Context, print, warnAll } from "../context.ts";

export function printStep(context: Context, { message, node, state }: StepProgress): void {
  print(context, sanitizeLine(`${node}: ${state}${message === "" ? "" : `: ${message}`}`));
}

export function printSummary(context: Context, maintenance: Maintenance): void {
  print(context, `${capitalize(maintenanceSummary(maintenance))}.`);
  const atMs = finishesAtMs(maintenance);
  if (atMs === undefined) return;
  const left = humanDuration(Math.max(0, atMs - context.now())).toLowerCase();
  print(context, `New features stay off until then: in ${left}, or with "tsswarm system upgrade --finish".`);
}

/** Prints the current or latest upgrade or reboot. */
export async function printStatus(context: Context, format: string | undefined): Promise<void> {
  const { maintenance, warnings } = await getMaintenance(context);
  warnAll(context, warnings);
  if (maintenance === undefined) print(context, format === "json" ? "null" : "No upgrade or reboot has run.");
  else printNodes(context, maintenance, format);
}

function printNodes(context: Context, maintenance: Maintenance, format: string | undefined): void {
  const { error, id, startedAtMs, state, steps, upgrade } = maintenance;
  const nodes = steps.map((step) => ({
    ID: step.nodeId,
    Name: step.nodeName,
    State: stepState(maintenance, step),
    Message: step.message,
  }));
  if (format !== "json") {
    printSummary(context, maintenance);
    const rows = nodes.map((node) => [node.Name, node.State, node.Message]);
    print(context, `\n${table([["NODE", "STATE", "MESSAGE"], ...rows])}`);
    return;
  }
  const status = {
    ID: id,
    Kind: upgrade === undefined ? "reboot" : "upgrade",
    Version: upgrade?.version,
    State: MAINTENANCE_STATES[state],
    Error: error,
    StartedAt: new Date(startedAtMs).toISOString(),
    Nodes: nodes,
  };
  print(context, JSON.stringify(status, null, 4));
}
