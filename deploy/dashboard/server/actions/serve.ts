// Serves one request to plan or run an action. A run plans again first, and goes ahead only if the plan is the one that
// the user saw.

import { withDeadline } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { exhausted, invalid } from "../../../../proto/base/errors.ts";
import type { Action, ActionItem, ActionStreams, Plan } from "../../api/actions.ts";
import { operationClient } from "./client.ts";
import { shellLine } from "./command.ts";
import type { Caller, Target } from "./handler.ts";
import { HANDLERS, parseAction } from "./handlers.ts";
import { planAction } from "./plan.ts";
import { askingForStack, shownPlan, withTypedName } from "./protection.ts";
import { failedResult, runAction } from "./run.ts";

/** For all users together. Waiting for a rollout costs little, and only counts against a page's limit on streams. */
const PLANS_MAX = 16;
const PLAN_MS = 120_000;

let planning = 0;

export async function* serveAction(
  caller: Caller,
  { action = "", token = "", typedName }: Partial<ActionStreams["action"]["params"]>,
): AsyncGenerator<ActionItem> {
  let target: Target<Action>;
  let planned: Plan;
  try {
    const parsed = parseAction(action);
    const handler = HANDLERS[parsed.kind];
    target = await limited(caller, (within) => handler.read(operationClient(within), parsed));
    yield { type: "command", command: shellLine(handler.command(target.action)) };
    planned = await limited(caller, (within) => planAction(within, target));
    const plan = shownPlan(planned, token);
    if (plan.token !== token) {
      yield { type: "plan", plan };
      return;
    }
    if (plan.loss !== undefined && typedName !== plan.loss.name) throw invalid(`type ${plan.loss.name} to confirm`);
  } catch (error) {
    yield { type: "result", result: failedResult("unsent", error) };
    return;
  }
  let needed: string | undefined;
  const confirmed = withTypedName(caller, shownPlan(planned, token), (stack) => (needed = stack));
  for await (const item of runAction(confirmed, target)) {
    const isRejected = item.type === "result" && item.result.kind === "rejected";
    yield isRejected && needed !== undefined ? { type: "plan", plan: askingForStack(planned, needed) } : item;
  }
}

async function limited<T>(caller: Caller, work: (caller: Caller) => Promise<T>): Promise<T> {
  if (planning >= PLANS_MAX) throw exhausted(`the dashboard is already planning ${PLANS_MAX} actions: retry shortly`);
  planning += 1;
  try {
    const deadline = { clock: systemClock, ms: PLAN_MS, what: "the plan", parent: caller.signal };
    return await withDeadline(deadline, (signal) => work({ ...caller, signal }));
  } finally {
    planning -= 1;
  }
}
