// Serves one request to plan or run an action. A run plans again first, and goes ahead only if the plan is the one that
// the user saw.

import { withDeadline } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { exhausted } from "../../../../proto/base/errors.ts";
import type { ActionItem, ActionStreams } from "../../api/actions.ts";
import type { Caller } from "./operations.ts";
import { commandOf, shellLine } from "./command.ts";
import { parseAction } from "./parse.ts";
import { planAction } from "./plan.ts";
import { failedResult, runAction } from "./run.ts";
import { type Target, readTarget } from "./target.ts";

/** For all users together. Waiting for a rollout costs little, and only counts against a page's limit on streams. */
const PLANS_MAX = 16;
const PLAN_MS = 120_000;

let planning = 0;

export async function* serveAction(
  caller: Caller,
  { action = "", token = "" }: Partial<ActionStreams["action"]["params"]>,
): AsyncGenerator<ActionItem> {
  let target: Target;
  try {
    const parsed = parseAction(action);
    target = await limited(caller, (within) => readTarget(within, parsed));
    yield { type: "command", command: shellLine(commandOf(target.action)) };
    const plan = await limited(caller, (within) => planAction(within, target));
    if (plan.token !== token) {
      yield { type: "plan", plan };
      return;
    }
  } catch (error) {
    yield { type: "result", result: failedResult("unsent", error) };
    return;
  }
  yield* runAction(caller, target);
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
