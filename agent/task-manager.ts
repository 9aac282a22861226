// Drives one task on this node, like SwarmKit's taskManager. It performs steps, interrupts the current one when the
// task must stop, retries transient failures up to a limit, and cleans up on removal. The journal and the managers
// learn of changes through `onStatus`.

import { assert } from "../proto/base/assert.ts";
import { type ChildAbort, childSignal } from "../proto/base/abort.ts";
import { Backoff } from "../proto/base/backoff.ts";
import type { Clock } from "../proto/base/clock.ts";
import { SwarmError, errorText, unavailable } from "../proto/base/errors.ts";
import type { Logger } from "../proto/base/log.ts";
import { Notifier } from "../proto/base/notifier.ts";
import type { Random } from "../proto/base/random.ts";
import { because } from "../proto/base/reason.ts";
import { retry } from "../proto/base/retry.ts";
import type { TaskStatus } from "../proto/gen/objects.ts";
import type { ClosedPorts } from "../proto/gen/route-specs.ts";
import type { StreamFrame, StreamOpen } from "../proto/gen/streams.ts";
import { DEFAULTS } from "../proto/model/defaults.ts";
import type { NormalizedTask } from "../proto/model/objects.ts";
import { TaskState, isTerminal, taskStateName, wantsToRun } from "../proto/model/task/state.ts";
import {
  type Progress,
  isPulling,
  HOST_SHUTDOWN,
  hasTaskReason,
  withTaskError,
  withTaskMessage,
} from "../proto/model/task/status.ts";
import { closedPortsText } from "../proto/model/routes/closed-ports.ts";
import type { Controller, Executor } from "./exec/executor.ts";
import { withPidsLimit } from "./exec/exit-error.ts";
import { step } from "./exec/step.ts";
import { isKeptCopy } from "../proto/model/volume/bound-file.ts";
import { isKeepableCopy } from "../proto/model/volume/kept-copies.ts";
import { isKeptVolume } from "../proto/model/volume/anonymous.ts";
import { mayBeMigrating, migrationAdvice } from "../proto/model/task/slow-start.ts";

const RETRY_FIRST_MS = 100;
const RETRY_MAX_MS = 8_000;
/** Attempts at one step before a transient failure becomes final. They take about half a minute. */
const TRIES_MAX = 8;
/**
 * A failing pull is retried for at least this long, regardless of TRIES_MAX, because the registry may be restarting.
 */
const PULL_RETRY_MS = 60_000;
/**
 * The interval between progress messages within one state. It doubles up to the maximum, because every manager stores
 * each message.
 */
const QUIET_FIRST_MS = 2_000;
const QUIET_MAX_MS = 15_000;
const BLOCKED_CHECK_MS = 200;
const COPY_CHECK_MS = 1_000;

export interface TaskManagerOptions {
  readonly task: NormalizedTask;
  readonly executor: Executor;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
  /** Called with each new status, in order. The state never decreases. */
  readonly onStatus: (task: NormalizedTask) => void;
  /** Polled to check whether the task must delay its start. */
  readonly isBlocked?: (task: NormalizedTask) => boolean;
}

export class TaskManager {
  readonly #options: TaskManagerOptions;
  readonly #changed = new Notifier();
  readonly #backoff: Backoff;
  #task: NormalizedTask;
  #controller: Controller | undefined;
  #removed = false;
  /** Set when the host shuts down. It is restored from the journal, so that the exit never counts as the task's own. */
  #isHostStopping: boolean;
  /** Aborts the current step. */
  #step: ChildAbort | undefined;
  /** Monotonic time. Invariant: set only once, so that a manager whose clock is ahead cannot delay a task forever. */
  #holdUntilMs: number | undefined;
  /** Monotonic time of the first failure in the current series of retries. */
  #firstFailureMs: number | undefined;
  /** Monotonic time until which progress messages are suppressed. */
  #quietUntilMs = 0;
  #quietMs = QUIET_FIRST_MS;

  constructor(options: TaskManagerOptions) {
    this.#options = options;
    this.#task = options.task;
    this.#isHostStopping = hasTaskReason(options.task.status, "host-shutdown");
    this.#backoff = new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: RETRY_MAX_MS, random: options.random });
  }

  /** The task with its newest status. */
  get task(): NormalizedTask {
    return this.#task;
  }

  get removed(): boolean {
    return this.#removed;
  }

  /**
   * Accepts a newer version of the task, and returns whether it changed. The desired state never decreases, so older
   * versions are ignored. The spec changes only when the leader names an anonymous volume or a private copy.
   */
  update(task: NormalizedTask): boolean {
    assert(task.id === this.#task.id, "an update is for the same task");
    const keptCount = ({ spec }: NormalizedTask): number =>
      spec.container.mounts.filter((mount) => isKeptVolume(mount) || isKeptCopy(mount)).length;
    const isRaised = task.desiredState > this.#task.desiredState;
    if (!isRaised && keptCount(task) <= keptCount(this.#task)) return false;
    const turns = isRaised && this.#shouldRun && !wantsToRun(task.desiredState);
    this.#task = isRaised ? { ...task, status: this.#task.status } : { ...this.#task, spec: task.spec };
    this.#controller?.update(this.#task);
    if (turns) this.#interrupt();
    this.#changed.raise();
    return true;
  }

  /** Unassigns the task: it is stopped if needed and cleaned up, and then `run` resolves. */
  remove(): void {
    this.#removed = true;
    // Do not interrupt a stop in progress. Restarting it would grant the grace period twice.
    if (this.#shouldRun) this.#interrupt();
    this.#changed.raise();
  }

  /**
   * Stops the task because the host is shutting down. A task that was not accepted yet only waits, so that its
   * failure brings no replacement to this node.
   */
  stopForShutdown(): void {
    if (this.#shouldRun && !this.#removed) this.#interrupt();
    this.#isHostStopping = true;
    this.#changed.raise();
  }

  /**
   * Resolves when the task is removed and cleaned up. Rejects when `signal` aborts, and leaves the container running.
   */
  async run(signal: AbortSignal): Promise<void> {
    const watching = childSignal(signal);
    try {
      await this.#open(signal);
      void this.#watchCopies(watching.signal);
      while (!this.#removed) await this.#next(signal);
      await this.#cleanUp(signal);
    } finally {
      watching.abort(new SwarmError("Cancelled", "the task is no longer managed"));
      watching.release();
      this.#controller?.close();
    }
  }

  /** Serves one exec, logs or attach stream of this task. */
  stream(open: StreamOpen, input: AsyncIterable<StreamFrame>, signal: AbortSignal): AsyncIterable<StreamFrame> {
    if (this.#controller === undefined) {
      throw unavailable(`task ${this.#task.id} is still being set up on this node; try again`);
    }
    return this.#controller.stream(open, input, signal);
  }

  get #shouldRun(): boolean {
    return wantsToRun(this.#task.desiredState) && !this.#isHostStopping;
  }

  /** Interrupts the current step, because the task must stop. */
  #interrupt(): void {
    this.#resetRetries();
    this.#step?.abort(new SwarmError("Cancelled", "the task is stopping"));
  }

  async #open(signal: AbortSignal): Promise<void> {
    const opened = this.#task;
    while (this.#controller === undefined) {
      try {
        this.#controller = await this.#options.executor.controller(this.#task, signal);
      } catch (error) {
        signal.throwIfAborted();
        this.#options.logger.warn("failed to inspect a task's existing container", {
          task: this.#task.id,
          error: errorText(error),
        });
        await this.#pause(this.#backoff.nextMs(), signal);
      }
    }
    this.#backoff.reset();
    if (this.#task !== opened) this.#controller.update(this.#task);
    this.#reportAnonymousVolumes(this.#controller);
  }

  /** The leader must know of a write to a private copy before the node fails. */
  async #watchCopies(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    try {
      while (this.#task.spec.container.mounts.some(isKeepableCopy) && !isTerminal(this.#task.status.state)) {
        await clock.sleep(COPY_CHECK_MS, signal);
        if (this.#controller !== undefined) this.#reportAnonymousVolumes(this.#controller);
      }
    } catch (error) {
      if (!signal.aborted)
        logger.warn("failed to check a bound file", { task: this.#task.id, error: errorText(error) });
    }
  }

  /** The journal of 0.4.0 lacks them, and a running task would report no other change. */
  #reportAnonymousVolumes(controller: Controller): void {
    const { status } = this.#task;
    if (status.container === undefined) return;
    const known = status.container.anonymousVolumes?.paths ?? [];
    const anonymousVolumes = controller.status().container?.anonymousVolumes;
    if (anonymousVolumes?.paths.some((path) => !known.includes(path)) !== true) return;
    this.#task = { ...this.#task, status: { ...status, container: { ...status.container, anonymousVolumes } } };
    this.#options.onStatus(this.#task);
  }

  async #next(signal: AbortSignal): Promise<void> {
    assert(this.#controller !== undefined, "a task has a controller before its first step");
    const { desiredState, status } = this.#task;
    const stopsForHost = this.#isHostStopping && wantsToRun(desiredState) && !isTerminal(status.state);
    if (stopsForHost && status.state <= TaskState.ASSIGNED) return this.#pause(undefined, signal);
    if (stopsForHost) this.#advance(withTaskMessage(status, HOST_SHUTDOWN));
    const abort = childSignal(signal);
    const wanted = this.#shouldRun;
    this.#step = abort;
    const outcome = await step({
      task: stopsForHost ? { ...this.#task, desiredState: TaskState.SHUTDOWN } : this.#task,
      holdMs: this.#options.isBlocked?.(this.#task) === true ? BLOCKED_CHECK_MS : this.#holdMs(),
      controller: this.#controller,
      clock: this.#options.clock,
      mayRetry: this.#mayRetry(),
      onMessage: (progress) => this.#reportProgress(progress),
      onSlow: (error) => this.#advance(withTaskError(this.#task.status, error, because("unhealthy"))),
      onPorts: (closed) => this.#reportPorts(closed),
      signal: abort.signal,
    }).finally(() => {
      this.#step = undefined;
      abort.release();
    });
    switch (outcome.kind) {
      case "status":
        this.#resetRetries();
        this.#advance(stopsForHost ? withTaskMessage(outcome.status, HOST_SHUTDOWN) : outcome.status);
        break;
      case "retry":
        this.#options.logger.warn("task step failed; retrying", {
          task: this.#task.id,
          state: taskStateName(this.#task.status.state),
          error: outcome.error,
        });
        this.#firstFailureMs ??= this.#options.clock.monotonicMs();
        this.#advance(withTaskError(this.#task.status, outcome.error));
        // Skip the delay if the task was told to stop during the failed step.
        if (wanted === this.#shouldRun) await this.#pause(this.#backoff.nextMs(), signal);
        break;
      case "pause":
        await this.#pause(outcome.ms, signal);
        break;
      case "interrupted":
        signal.throwIfAborted();
    }
  }

  #holdMs(): number {
    if (this.#task.notBeforeMs === 0) return 0;
    const { clock } = this.#options;
    const delayMs = this.#task.spec.restart.delayMs ?? DEFAULTS.restartDelayMs;
    this.#holdUntilMs ??= clock.monotonicMs() + Math.min(this.#task.notBeforeMs - clock.now(), delayMs);
    return Math.max(0, this.#holdUntilMs - clock.monotonicMs());
  }

  /** Reports progress, which also clears the last error and resets the retries. */
  #reportProgress(progress: Progress): void {
    const nowMs = this.#options.clock.monotonicMs();
    if (progress.message === this.#task.status.message || nowMs < this.#quietUntilMs) return;
    this.#quietUntilMs = nowMs + this.#quietMs;
    this.#quietMs = Math.min(QUIET_MAX_MS, this.#quietMs * 2);
    this.#resetRetries();
    this.#advance(withTaskMessage(withTaskError(this.#task.status, ""), progress));
  }

  #reportPorts(closedPorts: ClosedPorts | undefined): void {
    const closed = closedPorts === undefined ? "" : closedPortsText(closedPorts);
    const current = { ...this.#task.status, ...this.#controller?.status(), closedPorts };
    const isWaiting = closed !== "" && mayBeMigrating({ ...this.#task, status: current });
    const error = withPidsLimit(
      isWaiting ? `${closed}; ${migrationAdvice(this.#task)}` : closed,
      this.#controller?.reachedPidsLimit?.(),
    );
    this.#advance(withTaskError(current, error, because(closed === "" ? "other" : "closed-ports")));
  }

  #mayRetry(): boolean {
    if (this.#backoff.tries < TRIES_MAX) return true;
    const { clock } = this.#options;
    const sinceMs = clock.monotonicMs() - (this.#firstFailureMs ?? clock.monotonicMs());
    return isPulling(this.#task.status) && sinceMs < PULL_RETRY_MS;
  }

  /** Resets the retries. */
  #resetRetries(): void {
    this.#backoff.reset();
    this.#firstFailureMs = undefined;
  }

  #advance(status: TaskStatus): void {
    const { task } = this;
    assert(status.state >= task.status.state, `the state of task ${task.id} never decreases`);
    const { error, message, state } = task.status;
    if (status.state === state && status.error === error && status.message === message) return;
    this.#task = { ...task, status };
    this.#options.onStatus(this.#task);
  }

  /** Waits for a change, or for `ms` if it is set. */
  #pause(ms: number | undefined, signal: AbortSignal): Promise<void> {
    return this.#changed.waitAtMost(this.#options.clock, ms, signal);
  }

  async #cleanUp(signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    const controller = this.#controller;
    assert(controller !== undefined, "a task has a controller before it is removed");
    const onRetry = (error: unknown): void =>
      logger.warn("failed to clean up a task; retrying", { task: this.#task.id, error: errorText(error) });
    await retry({ clock, signal, delay: this.#backoff, retriesAssertions: true, onRetry }, async () => {
      if (!isTerminal(this.#task.status.state)) await controller.shutdown(signal);
      await controller.remove(signal, this.#task.status.state);
    });
  }
}
