// Runs an action's command, reports its progress, and tells how far it got. The managers carry out a stored change, so
// stopping here does not cancel it.

import { childSignal } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { type ErrorCode, SwarmError } from "../../../../proto/base/errors.ts";
import { Notifier } from "../../../../proto/base/notifier.ts";
import { normalizeService } from "../../../../proto/model/objects.ts";
import { scheduleOf } from "../../../../proto/model/service/mode.ts";
import { isUpdateHeld } from "../../../../proto/model/service/update-plan.ts";
import type { Action, ActionItem, Result } from "../../api/actions.ts";
import { failureOf } from "../failure.ts";
import { type Caller, contextFor, runCli } from "./cli.ts";
import { commandOf } from "./command.ts";
import { shortened } from "./plan.ts";
import { type Stage, type Target, watchedClient } from "./target.ts";

const LINES_MAX = 200;
const REPORT_MS = 200;
const FOLLOW_MS = 30 * 60_000;
/** These errors do not show whether a request took effect. */
const INCONCLUSIVE: readonly ErrorCode[] = ["Unavailable", "NotLeader", "DeadlineExceeded", "Cancelled", "Internal"];

export async function* runAction(
  caller: Caller,
  { action, state }: Target,
): AsyncGenerator<ActionItem, void, undefined> {
  const run: { stage: Stage; output: readonly string[]; code: number; result?: Result } = {
    stage: "unsent",
    output: [],
    code: 0,
  };
  const changed = new Notifier();
  const update = (change: Partial<typeof run>): void => {
    Object.assign(run, change);
    changed.raise();
  };
  const call = childSignal(caller.signal);
  const late = new SwarmError("DeadlineExceeded", `it has not finished after ${FOLLOW_MS / 60_000} minutes`);
  const cancelTimer = systemClock.after(FOLLOW_MS, () => call.abort(late));
  const client = watchedClient(caller.client, state, (stage) => update({ stage }));
  const command = commandOf(action);
  const context = contextFor({ ...caller, client, signal: call.signal }, command, {
    exit: (code) => update({ code }),
    onOutput: (text) => update({ output: [...run.output, ...linesIn(text)].slice(-LINES_MAX) }),
  });
  const finish = async (): Promise<Result> => {
    await runCli(context, command);
    // An interrupted wait returns normally.
    call.signal.throwIfAborted();
    if (run.code !== 0) throw new SwarmError("FailedPrecondition", "the output below has the details");
    return resultOf(caller, action);
  };
  void finish().then(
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
    call.release();
  }
}

export function failedResult(stage: Stage, cause: unknown): Result {
  const { code, message } = failureOf(cause);
  const error = { code, message: message.split("\n", LINES_MAX).map(shortened).join("\n") };
  const isLost = INCONCLUSIVE.includes(code) || (stage === "accepted" && code === "Unauthenticated");
  if (stage !== "unsent" && isLost) return { kind: "unknown", error };
  return { kind: stage === "accepted" ? "failed" : "rejected", error };
}

/** The CLI waits neither for a scheduled job nor for a promotion. */
async function resultOf({ client, signal }: Caller, action: Action): Promise<Result> {
  if (!("service" in action) || action.kind === "pause") return { kind: "done" };
  const control = await client.control();
  const { spec, updateStatus } = normalizeService(await control.getService({ ref: action.service }, { signal }));
  if (isUpdateHeld(updateStatus))
    return { kind: "pending", reason: "The remaining tasks wait until the update is promoted or resumed." };
  if (scheduleOf(spec) === undefined) return { kind: "done" };
  const reason = action.kind === "run" ? "The job's tasks show the result of the run." : "It applies to the next run.";
  return { kind: "pending", reason };
}

/** Drops the progress bars, which are too wide for a phone. */
function linesIn(text: string): readonly string[] {
  return text.split("\n").map((line) => shortened(line.replace(/ \[=*> *\]$/, "")));
}
