// The health of one run of a container. Unlike a task's it decides nothing: checks go on when it is unhealthy, and it may recover.

import type { Clock } from "../../../proto/base/clock.ts";
import type { HealthCheck } from "../../container/health-config.ts";
import { HealthLog } from "../../container/health-log.ts";
import { probe } from "../../container/health-probe.ts";
import { type HealthState, afterCheck, untilNextMs } from "../../container/health-state.ts";
import type { Live } from "../live/live.ts";

export interface HealthWatchOptions {
  readonly check: HealthCheck;
  readonly clock: Clock;
  readonly live: Live;
  readonly startedAtMs: number;
  readonly first: HealthState["health"];
  readonly onChange: (health: HealthState["health"]) => void;
}

export class HealthWatch {
  readonly log: HealthLog = new HealthLog();
  readonly #options: HealthWatchOptions;
  #state: HealthState;

  constructor(options: HealthWatchOptions) {
    this.#options = options;
    this.#state = { health: options.first, failures: 0 };
  }

  get failures(): number {
    return this.#state.failures;
  }

  /** Until `signal` aborts. */
  async run(signal: AbortSignal): Promise<never> {
    const { check, clock, live, onChange, startedAtMs } = this.#options;
    const startedMs = clock.monotonicMs() - Math.max(0, clock.now() - startedAtMs);
    const container = live.need();
    const isPaused = (): boolean => live.status === "paused";
    for (;;) {
      await clock.sleep(untilNextMs(this.#state, check, clock.monotonicMs() - startedMs), signal);
      if (isPaused()) continue;
      const sinceStartMs = clock.monotonicMs() - startedMs;
      const result = await probe({ container, check, clock }, signal);
      if (isPaused()) continue;
      const before = this.#state.health;
      this.log.add(result);
      this.#state = afterCheck(this.#state, check, { ok: result.exitCode === 0, sinceStartMs });
      if (this.#state.health !== before) onChange(this.#state.health);
    }
  }
}
