// Keeps a drain that cannot complete from having a later effect: it is rejected before it starts, or else cancelled.

import { equalValues } from "../../../../proto/base/equal.ts";
import { type SwarmError, preconditionError, rewrap, unlessCode } from "../../../../proto/base/errors.ts";
import { count, truncateLines } from "../../../../proto/base/text.ts";
import { type PlanServiceResponse, PlannedTask_Action } from "../../../../proto/gen/control.ts";
import { type NodeSpec, NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import type { NormalizedNode } from "../../../../proto/model/objects.ts";
import { poll } from "../../follow.ts";
import type { OperationClient } from "../../operation.ts";
import { changeNode } from "./change.ts";

const LINES_MAX = 20;
/** A node that is only reconnecting makes a plan fail briefly. */
const STAYING_MS = 2_000;
const PLAN_INTERVAL_MS = 1_000;

interface Drain {
  readonly refs: readonly string[];
  readonly moveVolumes?: boolean;
}

/** Throws FailedPrecondition if the plan leaves tasks or volumes on the nodes. */
export async function checkDrainable(
  client: OperationClient,
  request: Drain,
  plan: () => Promise<PlanServiceResponse>,
): Promise<void> {
  await poll(client, { read: plan, everyMs: PLAN_INTERVAL_MS, isFirstCall: true }, ({ moves, tasks }, elapsedMs) => {
    const staying =
      moves?.volumes ?? tasks.filter(({ action, error }) => action === PlannedTask_Action.KEEP && error !== "");
    if (staying.length === 0) return true;
    if (elapsedMs < STAYING_MS) return undefined;
    const lines = staying.map(({ error, name }) => `  ${name}: ${error}`);
    const title = `nothing was changed, because the drain would leave ${count(staying.length, moves === undefined ? "task" : "volume")} behind`;
    throw preconditionError([title, ...truncateLines(lines, LINES_MAX), adviceFor(request)].join("\n"));
  });
}

/**
 * Gives the nodes their earlier availability, unless somebody has changed it since, and returns the error to report.
 * Tasks and volumes that have moved stay on their new nodes.
 */
export async function cancelDrain(
  client: OperationClient,
  { before, request }: { readonly before: readonly NormalizedNode[]; readonly request: Drain },
  failure: SwarmError,
): Promise<SwarmError> {
  let isCancelled = false;
  for (const { id, spec } of before) {
    const result = await changeNode(client, { ref: id }, (node) => {
      const isOurs = node.spec.availability === NodeSpec_Availability.DRAIN && !node.spec.drainForce;
      return isOurs && !equalValues(drainOf(node.spec), drainOf(spec)) ? drainOf(spec) : undefined;
    }).catch(unlessCode("NotFound"));
    isCancelled ||= result?.isChanged === true;
  }
  const outcome = isCancelled ? "The drain was cancelled. " : "";
  return rewrap(failure, `${failure.message}\n${outcome}${adviceFor(request)}`);
}

/** Force has ordered all tasks to stop, and a task's state only advances, so nothing is left to cancel. */
export function forcedDrainError(refs: readonly string[], failure: SwarmError): SwarmError {
  const outcome =
    "The drain stays in effect, because a stop cannot be taken back: the remaining tasks still stop, and no new ones are assigned.";
  const advice = refs.map((ref) => `"tsswarm node update --availability active ${ref}"`).join(" and ");
  return rewrap(failure, `${failure.message}\n${outcome} To end it, run ${advice}.`);
}

function drainOf({ availability, drainForce, drainMovesVolumes = false }: NodeSpec): Partial<NodeSpec> {
  return { availability, drainForce, drainMovesVolumes };
}

function adviceFor({ moveVolumes = false, refs }: Drain): string {
  const nodes = [...(moveVolumes ? ["--move-volumes"] : []), ...refs].join(" ");
  return `Remove the cause and repeat the command, move only what can move with "tsswarm node drain ${nodes}", or stop the other tasks with "tsswarm node drain --force ${nodes}".`;
}
