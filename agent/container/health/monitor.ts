// Runs a container's health check periodically and tracks the result. The owner decides what "unhealthy" causes: a task is stopped, while
// a standalone container keeps running and can recover.

import type { Container } from "../../../native/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { ContainerStatus_Health } from "../../../proto/gen/objects.ts";
import type { HealthCheck } from "./config.ts";
import { HealthLog, type HealthResult } from "./log.ts";
import { runHealthCheck } from "./probe.ts";
import { type HealthState, afterCheck, untilNextMs } from "./state.ts";

/** A check also fails if the container exits during it. This delay lets the exit be reported first. */
const EXIT_GRACE_MS = 200;

export interface HealthMonitorOptions {
  readonly check: HealthCheck;
  readonly clock: Clock;
  readonly startedAtMs: number;
  /** The last known health, which an earlier daemon may have recorded. */
  readonly initial: ContainerStatus_Health;
  /**
   * Fraction in [0, 1) of the interval to wait before first checking an adopted container, which spreads the checks
   * after a restart.
   */
  readonly phase?: number | undefined;
  readonly onChange: (health: ContainerStatus_Health) => void;
}

export class HealthMonitor {
  readonly #options: HealthMonitorOptions;
  readonly #log = new HealthLog();
  readonly #changed = new Notifier();
  /** On the monotonic clock. */
  readonly #startedMs: number;
  #state: HealthState;
  /** Scales the delay before the first check. */
  #firstDelayFactor: number;

  constructor(options: HealthMonitorOptions) {
    const { clock } = options;
    this.#options = options;
    this.#state = { health: options.initial, failures: 0 };
    this.#firstDelayFactor = options.phase ?? 1;
    this.#startedMs = clock.monotonicMs() - Math.max(0, clock.now() - options.startedAtMs);
  }

  get health(): ContainerStatus_Health {
    return this.#state.health;
  }

  get failures(): number {
    return this.#state.failures;
  }

  get results(): readonly HealthResult[] {
    return this.#log.results;
  }

  /** Checks until `signal` aborts, then rejects. As in Docker, a paused container is not checked. Only one run may be active. */
  async run(
    container: Pick<Container, "exec" | "isFenced" | "isPaused" | "pauseCount">,
    signal: AbortSignal,
  ): Promise<never> {
    const { check, clock, onChange } = this.#options;
    const isFrozen = (): boolean => container.isPaused() || container.isFenced();
    for (;;) {
      await clock.sleep(this.#firstDelayFactor * untilNextMs(this.#state, check, this.#sinceStartMs()), signal);
      this.#firstDelayFactor = 1;
      if (isFrozen()) continue;
      const sinceStartMs = this.#sinceStartMs();
      const pauseCount = container.pauseCount();
      const result = await runHealthCheck({ container, check, clock }, signal);
      // A pause that has already ended may have used up the check's time.
      if (isFrozen() || (result.exitCode !== 0 && container.pauseCount() !== pauseCount)) continue;
      const state = afterCheck(this.#state, check, { ok: result.exitCode === 0, sinceStartMs });
      const isNew = state.health !== this.#state.health;
      if (isNew && state.health === ContainerStatus_Health.UNHEALTHY) await clock.sleep(EXIT_GRACE_MS, signal);
      this.#log.add(result);
      this.#state = state;
      if (isNew) onChange(state.health);
      this.#changed.raise();
    }
  }

  /** Resolves when the container is in one of the given states. Needs an active `run`, and supports one waiter at a time. */
  async until(states: readonly ContainerStatus_Health[], signal: AbortSignal): Promise<void> {
    while (!states.includes(this.#state.health)) await this.#changed.wait(signal);
  }

  /** Explains to the user why the container is unhealthy. */
  get reason(): string {
    const { check } = this.#options;
    const { last } = this.#log;
    const times = check.retries === 1 ? "health check failed" : `health check failed ${check.retries} times in a row`;
    if (last === undefined) return times;
    const output = firstLine(last.output);
    if (last.exitCode < 0) return `${times}: ${output}`;
    return `${times}, last exit code ${last.exitCode}${output === "" ? "" : `: ${output}`}`;
  }

  #sinceStartMs(): number {
    return this.#options.clock.monotonicMs() - this.#startedMs;
  }
}

const LINE_LENGTH_MAX = 200;

function firstLine(text: string): string {
  return (text.split("\n", 1)[0] ?? "").slice(0, LINE_LENGTH_MAX);
}
