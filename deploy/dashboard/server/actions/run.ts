// Runs an action, reports its progress, and tells how far it got. The managers carry out a stored change, so
// stopping here does not cancel it.

import { childSignal } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { SwarmError, isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import { Notifier } from "../../../../proto/base/notifier.ts";
import type { Action, ActionItem, Result } from "../../api/actions.ts";
import { failureOf } from "../failure.ts";
import { sanitizeLine, sanitizeText } from "../../../../proto/base/sanitize.ts";
import { isTransient } from "../../../client/follow.ts";
import { shortened } from "./plan.ts";
import { type Stage, operationClient, watchedClient } from "./client.ts";
import type { ActionContext, Caller, Target } from "./handler.ts";
import { HANDLERS } from "./handlers.ts";

const LINES_MAX = 200;
const REPORT_MS = 200;
const FOLLOW_MS = 30 * 60_000;

export async function* runAction(caller: Caller, target: Target<Action>): AsyncGenerator<ActionItem, void, undefined> {
  const run: { stage: Stage; output: readonly string[]; result?: Result } = { stage: "unsent", output: [] };
  const changed = new Notifier();
  const update = (change: Partial<typeof run>): void => {
    Object.assign(run, change);
    changed.raise();
  };
  using call = childSignal(caller.signal);
  const late = new SwarmError("DeadlineExceeded", `it has not finished after ${FOLLOW_MS / 60_000} minutes`);
  const cancelTimer = systemClock.after(FOLLOW_MS, () => call.abort(late));
  const client = watchedClient(caller.client, {
    pinned: target.isPinned === true ? target.state : undefined,
    writes: HANDLERS[target.action.kind].writes,
    onStage: (stage) => update({ stage }),
  });
  const print = (text: string): void => {
    const lines = sanitizeText(text).trimEnd().split("\n").map(shortened);
    update({ output: [...run.output, ...lines].slice(-LINES_MAX) });
  };
  void perform({ ...caller, client, signal: call.signal }, target.action, print).then(
    (result) => update({ result }),
    (error: unknown) => update({ result: failedResult(run.stage, error) }),
  );
  try {
    for (;;) {
      await changed.wait(caller.signal);
      const { output, result, stage } = run;
      yield { type: "progress", isAccepted: stage === "accepted", output };
      if (result !== undefined) {
        yield { type: "result", result };
        return;
      }
      await systemClock.sleep(REPORT_MS, caller.signal);
    }
  } finally {
    cancelTimer();
    call.abort();
  }
}

export function failedResult(stage: Stage, cause: unknown): Result {
  const { code, message } = failureOf(cause);
  const error = { code, message: message.split("\n", LINES_MAX).map(shortened).join("\n") };
  const hasChanged = stage === "begun" || stage === "accepted";
  // These errors do not show whether a request took effect.
  const isLost = !isSwarmError(cause) || isTransient(cause) || (hasChanged && code === "Unauthenticated");
  if (stage !== "unsent" && isLost) return { kind: "unknown", error };
  return { kind: hasChanged ? "failed" : "rejected", error };
}

async function perform(caller: Caller, action: Action, print: ActionContext["print"]): Promise<Result> {
  const seen: { status: readonly string[]; hasFailed: boolean } = { status: [], hasFailed: false };
  const status = (lines: readonly string[]): void => {
    for (const line of lines) if (!seen.status.includes(line)) print(sanitizeLine(line));
    seen.status = lines;
  };
  const fail = (): void => void (seen.hasFailed = true);
  const context = { client: operationClient(caller), env: caller.env, print, status, fail };
  const result = await HANDLERS[action.kind].run(context, action);
  if (seen.hasFailed) throw preconditionError("the output below has the details");
  return result;
}
