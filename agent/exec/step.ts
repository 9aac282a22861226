// Chooses and performs a task's next step, like SwarmKit's exec.Do. `decide` is a pure function of the task, and `step`
// runs that decision on the controller and returns the resulting status. Neither depends on containers, the journal or
// managers.

import { AssertionError, never } from "../../proto/base/assert.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { errorText, isSwarmError, hasReason } from "../../proto/base/errors.ts";
import { because, codeOnly } from "../../proto/base/reason.ts";
import type { TaskStatus } from "../../proto/gen/objects.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../../proto/model/task/state.ts";
import { type ReportProgress, withTaskMessage, progressOfTask } from "../../proto/model/task/status.ts";
import type { Controller, ReportPorts, ReportSlowStart } from "./executor.ts";
import { exitError, withPidsLimit } from "./exit-error.ts";

/** Limits the error text in a status, which is sent to the managers and stored there. */
const ERROR_LENGTH_MAX = 1024;

export type Decision =
  /** Only the state changes. */
  | { readonly kind: "move"; readonly state: TaskState; readonly message: string }
  | { readonly kind: "prepare" | "start" | "wait" | "shutdown" }
  /** Wait for a task update, or for `ms` if it is set. */
  | { readonly kind: "pause"; readonly ms: number | undefined };

export type Outcome =
  | { readonly kind: "status"; readonly status: TaskStatus }
  | { readonly kind: "pause"; readonly ms: number | undefined }
  /** A transient failure, so the same step should be retried. */
  | { readonly kind: "retry"; readonly error: string }
  /** The signal aborted, and the task is unchanged. */
  | { readonly kind: "interrupted" };

/** Chooses the next step. `holdMs` is the remaining restart delay, or 0 if there is none. */
export function decide(task: NormalizedTask, holdMs: number): Decision {
  const { state } = task.status;
  if (isTerminal(state)) return { kind: "pause", ms: undefined };
  if (!wantsToRun(task.desiredState)) return { kind: "shutdown" };
  // These steps have begun, and run to completion even if the desired state is lower.
  if (state === TaskState.PREPARING) return { kind: "prepare" };
  if (state === TaskState.STARTING) return { kind: "start" };
  if (state === TaskState.RUNNING) return { kind: "wait" };
  if (state >= task.desiredState) return { kind: "pause", ms: undefined };
  if (state <= TaskState.ASSIGNED) return { kind: "move", state: TaskState.ACCEPTED, message: "accepted" };
  if (state === TaskState.ACCEPTED) return { kind: "move", state: TaskState.PREPARING, message: "preparing" };
  if (holdMs > 0) return { kind: "pause", ms: holdMs };
  return { kind: "move", state: TaskState.STARTING, message: "starting" };
}

export interface StepOptions {
  readonly task: NormalizedTask;
  readonly holdMs: number;
  readonly controller: Controller;
  readonly clock: Clock;
  /** False once the retries are used up, which makes a transient failure final. */
  readonly mayRetry: boolean;
  /** Called with a new status message while the state stays the same. */
  readonly onMessage: ReportProgress;
  readonly onPorts?: ReportPorts;
  readonly onSlow?: ReportSlowStart;
  readonly signal: AbortSignal;
}

/** Performs one step. Rejects only on a failed assertion. */
export async function step(options: StepOptions): Promise<Outcome> {
  const decision = decide(options.task, options.holdMs);
  switch (decision.kind) {
    case "pause":
      return decision;
    case "move":
      return reached(options, decision);
    case "prepare":
      return prepared(options);
    case "start":
      return started(options);
    case "wait":
      return attempt(options, options.controller.wait(options.signal, options.onPorts), undefined);
    case "shutdown":
      return attempt(options, options.controller.shutdown(options.signal), {
        state: TaskState.SHUTDOWN,
        message: "shutdown",
      });
    default:
      return never(decision);
  }
}

/** A task that fails to prepare keeps its last progress message. */
async function prepared(options: StepOptions): Promise<Outcome> {
  const { controller, onMessage, signal, task } = options;
  let progress = progressOfTask(task.status);
  const work = controller.prepare(signal, (reported) => {
    progress = reported;
    onMessage(reported);
  });
  const outcome = await attempt(options, work, { state: TaskState.READY, message: "prepared" });
  if (outcome.kind !== "status" || outcome.status.state === TaskState.READY) return outcome;
  return { ...outcome, status: withTaskMessage(outcome.status, progress) };
}

interface Target {
  readonly state: TaskState;
  readonly message: string;
}

async function attempt(options: StepOptions, work: Promise<void>, target: Target | undefined): Promise<Outcome> {
  try {
    await work;
  } catch (error) {
    if (error instanceof AssertionError) throw error;
    const done = isSwarmError(error, "AlreadyExists") && target !== undefined;
    if (!done) return options.signal.aborted ? { kind: "interrupted" } : failed(options, error);
  }
  return target === undefined ? ended(options) : reached(options, target);
}

/** The container is either running or has already exited. */
async function started(options: StepOptions): Promise<Outcome> {
  const target = { state: TaskState.RUNNING, message: "started" };
  const outcome = await attempt(
    options,
    options.controller.start(options.signal, options.onPorts, options.onSlow),
    target,
  );
  const over = outcome.kind === "status" && outcome.status.state === TaskState.RUNNING;
  return over && outcome.status.container?.exitCode !== undefined ? ended(options) : outcome;
}

/** The container exited on its own, so its exit code determines the state. */
function ended(options: StepOptions): Outcome {
  const { container } = options.controller.status();
  const error = exitError(container, options.task.spec.limits);
  if (error === "") return reached(options, { state: TaskState.COMPLETE, message: "finished" });
  const { message } = options.task.status;
  return withStatus(options, { state: TaskState.FAILED, message, error, why: because("exited") });
}

function reached(options: StepOptions, target: Target): Outcome {
  return withStatus(options, { ...target, error: "" });
}

function failed(options: StepOptions, error: unknown): Outcome {
  const { status, desiredState } = options.task;
  const text = errorText(error).slice(0, ERROR_LENGTH_MAX);
  // A task that failed to stop may still be running, so it must not be reported as ended.
  if (!wantsToRun(desiredState)) return { kind: "retry", error: text };
  const stopped = (["network-lost", "volume-refilled"] as const).find((code) => hasReason(error, code));
  if (stopped !== undefined)
    return withStatus(options, { state: TaskState.SHUTDOWN, message: text, error: "", why: because(stopped) });
  const temporary = status.state < TaskState.STARTING && isSwarmError(error, "Unavailable", "DeadlineExceeded");
  if (temporary && options.mayRetry) return { kind: "retry", error: text };
  const state = status.state < TaskState.STARTING ? TaskState.REJECTED : TaskState.FAILED;
  const why = codeOnly(isSwarmError(error) ? error.reason : undefined) ?? because("other");
  return withStatus(options, { state, message: status.message, error: text, why });
}

function withStatus(options: StepOptions, change: Target & Pick<TaskStatus, "error" | "why">): Outcome {
  const info = options.controller.status();
  const limit = change.state === TaskState.FAILED ? options.controller.reachedPidsLimit?.() : undefined;
  const error = withPidsLimit(change.error, limit);
  return {
    kind: "status",
    status: { ...change, error, atMs: options.clock.now(), container: info.container, ports: info.ports },
  };
}
