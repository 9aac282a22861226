// `tsswarm node drain`: takes nodes out of service, or prints a plan for doing so.

import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { NodeSpec_Availability } from "../../../proto/gen/specs.ts";
import { type Context, print, warn } from "../context.ts";
import { printPlan } from "../service/plan.ts";
import { changeNode } from "./change.ts";
import { untilRoutersDrained } from "./drain-routers.ts";
import { untilDrained } from "./drain-wait.ts";
import { nodeRef } from "./ref.ts";

export interface DrainOptions {
  readonly force?: boolean;
  readonly plan?: boolean;
  readonly wait?: boolean;
}

export async function drainNodes(context: Context, refs: readonly string[], options: DrainOptions): Promise<void> {
  const { force = false, plan = false, wait = false } = options;
  if (plan && wait) throw new SwarmError("InvalidArgument", "--plan and --wait cannot be used together");
  if (plan) return showPlan(context, refs, { force });
  const names = new Map<string, string>();
  for (const ref of refs) {
    const warnings = await drainWarnings(context, ref, { force });
    const { node } = await changeNode(context, ref, () => ({
      availability: NodeSpec_Availability.DRAIN,
      drainForce: force,
    }));
    for (const warning of warnings) warn(context, warning);
    names.set(node.id, ref);
    print(context, ref);
  }
  if (!wait) return;
  try {
    await untilDrained(context, names, { force });
    await untilRoutersDrained(context, names);
  } catch (error) {
    if (!context.signal.aborted) throw error;
    print(context, `Operation continuing in background.\nUse \`tsswarm node ps ${refs.join(" ")}\` to check progress.`);
  }
}

/** Returns warnings about the data on the node. Call it before the drain, which may stop the tasks immediately. */
export async function drainWarnings(
  context: Context,
  ref: string,
  { force }: { readonly force: boolean },
): Promise<readonly string[]> {
  const control = await context.control();
  const request = { refs: [await nodeRef(context, ref)], force, warningsOnly: true };
  try {
    return (await control.planDrain(request, { signal: context.signal })).warnings;
  } catch (error) {
    // An older daemon or leader does not support this call and does not track volumes.
    if (isSwarmError(error, "FailedPrecondition")) return [];
    throw error;
  }
}

async function showPlan(
  context: Context,
  refs: readonly string[],
  { force }: { readonly force: boolean },
): Promise<void> {
  const control = await context.control();
  const named = await Promise.all(refs.map((ref) => nodeRef(context, ref)));
  await printPlan(
    context,
    await control.planDrain({ refs: named, force, warningsOnly: false }, { signal: context.signal }),
  );
}
