// `tsswarm node drain`: takes nodes out of service, or prints a plan for doing so.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { PlanDrainRequest, PlanServiceResponse } from "../../../proto/gen/control.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { DRAINED_NODES_MAX } from "../../../proto/model/service/move-plan.ts";
import { drainMovesVolumes } from "../../../proto/model/volume/move.ts";
import { optionalWarnings } from "../../../proto/rpc/optional-warnings.ts";
import { nodeRef } from "../../client/operations/node/ref.ts";
import { withNodeNames } from "../../client/operations/service/plan.ts";
import { type Context, print, warn } from "../context.ts";
import { printPlan } from "../service/plan.ts";
import { movePlanText } from "../volume/move-text.ts";
import { untilDrainMoved } from "../volume/move-wait.ts";
import { changeNode } from "./change.ts";
import { untilRoutersDrained } from "./drain-routers.ts";
import { untilDrained } from "./drain-wait.ts";

export interface DrainOptions {
  readonly force?: boolean;
  readonly moveVolumes?: boolean;
  readonly plan?: boolean;
  readonly wait?: boolean;
}

export async function drainNodes(context: Context, refs: readonly string[], options: DrainOptions): Promise<void> {
  const { force = false, moveVolumes = false, plan = false, wait = false } = options;
  if (plan && wait) throw new SwarmError("InvalidArgument", "--plan and --wait cannot be used together");
  if (plan) return showPlan(context, refs, { force, moveVolumes });
  const names = new Map<string, string>();
  let movesVolumes = moveVolumes;
  for (const [index, ref] of refs.entries()) {
    // The first node's update drains its whole batch. The other updates are for older leaders.
    const batch = index % DRAINED_NODES_MAX === 0 ? refs.slice(index, index + DRAINED_NODES_MAX) : [];
    const warnings = batch.length === 0 ? [] : await drainWarnings(context, batch, { force, moveVolumes });
    const drainWith = await Promise.all(batch.slice(1).map((other) => nodeRef(context, other)));
    const { node } = await changeNode(context, { ref, drainWith }, () => ({
      availability: NodeSpec_Availability.DRAIN,
      drainForce: force,
      drainMovesVolumes: moveVolumes || undefined,
    }));
    for (const warning of warnings) warn(context, warning);
    movesVolumes ||= drainMovesVolumes(node);
    names.set(node.id, ref);
    print(context, ref);
  }
  if (!wait) return;
  try {
    const moves = movesVolumes ? await untilDrainMoved(context, names) : 0;
    await untilDrained(context, names, { force, hasMovedVolumes: moves > 0 });
    await untilRoutersDrained(context, names);
  } catch (error) {
    if (!context.signal.aborted) throw error;
    print(context, `Operation continuing in background.\nUse \`tsswarm node ps ${refs.join(" ")}\` to check progress.`);
  }
}

/** Call it before the drain, which may stop the tasks immediately. */
export async function drainWarnings(
  context: Context,
  refs: readonly string[],
  { force, moveVolumes = false }: { readonly force: boolean; readonly moveVolumes?: boolean },
): Promise<readonly string[]> {
  const plan = planOf(context, refs, { force, warningsOnly: true, ...(moveVolumes && { moveVolumes }) });
  return moveVolumes ? (await plan).warnings : optionalWarnings(plan);
}

async function planOf(
  context: Context,
  refs: readonly string[],
  options: Omit<PlanDrainRequest, "refs">,
): Promise<PlanServiceResponse> {
  const control = await context.control();
  const named = await Promise.all(refs.map((ref) => nodeRef(context, ref)));
  const plan = await control.planDrain({ ...options, refs: named }, { signal: context.signal });
  // An older leader would drain the node and leave its volumes behind.
  if (options.moveVolumes === true && plan.moves === undefined)
    throw new SwarmError("FailedPrecondition", "the leader is too old for --move-volumes: upgrade the managers");
  return plan;
}

async function showPlan(
  context: Context,
  refs: readonly string[],
  { force, moveVolumes }: { readonly force: boolean; readonly moveVolumes: boolean },
): Promise<void> {
  const plan = await planOf(context, refs, { force, warningsOnly: false, ...(moveVolumes && { moveVolumes }) });
  if (plan.moves !== undefined && plan.moves.volumes.length > 0) print(context, movePlanText(plan.moves));
  printPlan(context, await withNodeNames(context, plan));
}
