// The leader's reconciliation loop. It runs the passes, one store transaction per run, until nothing is left to do. It
// does not depend on earlier events, because every pass first observes every existing object.

import type { Clock, UnixMs } from "../../../proto/base/clock.ts";
import { Backoff } from "../../../proto/base/backoff.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type { Random } from "../../../proto/base/random.ts";
import { newId } from "../../../proto/model/ids.ts";
import { DurationHistogram, type MetricFamily, counter } from "../../../proto/model/monitoring/metrics.ts";
import type { StallSource } from "../../operations/stall-clock.ts";
import { CanaryObserver } from "../../mechanisms/orchestrator/canary/observer.ts";
import { OpenRequests } from "../../mechanisms/orchestrator/open-requests.ts";
import { PassRunner } from "../../mechanisms/passes/pass-runner.ts";
import type { RouterReports } from "../../mechanisms/routing/reports.ts";
import type { Store } from "../../persistence/store/store.ts";
import { type PassDeps, leaderPasses } from "../../features/catalog.ts";

export interface ReconcileLoopOptions extends Omit<PassDeps, "canaries" | "openRequests"> {
  readonly store: Store;
  readonly clock: Clock;
  readonly stallClock: StallSource;
  readonly random: Random;
  readonly logger: Logger;
  readonly routerReports?: Pick<RouterReports, "subscribe" | "routerIds">;
  /** For tests and the simulator: an exception in a pass stops the leader instead of discarding that pass's changes. */
  readonly strict: boolean;
}

/** Backoff after a run that failed to commit. */
const RETRY_FIRST_MS = 50;
const RETRY_MAX_MS = 5_000;
/** Pause that yields the event loop after an unfinished run that changed nothing. */
const PAUSE_MS = 1;
/** Limit on an idle wait, because timers overflow after 24 days. */
const IDLE_MAX_MS = 86_400_000;

export class ReconcileLoop {
  readonly #options: ReconcileLoopOptions;
  readonly #wake: Notifier = new Notifier();
  readonly #runTimes: DurationHistogram = new DurationHistogram();
  /** The names of the passes that have thrown in this term. */
  readonly failedPasses: Set<string> = new Set();
  #failures = 0;

  constructor(options: ReconcileLoopOptions) {
    this.#options = options;
  }

  /** Runs the passes although nothing was committed. */
  wake(): void {
    this.#wake.raise();
  }

  metrics(): readonly MetricFamily[] {
    return [
      this.#runTimes.histogram(
        "tsswarm_passes_duration_seconds",
        "Duration of one run of all passes, excluding its commit.",
      ),
      counter("tsswarm_passes_failures_total", "Passes that failed and will be retried.", this.#failures),
    ];
  }

  /**
   * Runs until the signal aborts. Rejects if an assertion fails outside the passes, or in strict mode if any pass
   * fails.
   */
  async run(signal: AbortSignal): Promise<void> {
    const { store, clock, logger, random, routerReports, stallClock, strict } = this.#options;
    const openRequests = routerReports && new OpenRequests(() => routerReports.routerIds());
    const backoff = new Backoff({ firstMs: RETRY_FIRST_MS, maxMs: RETRY_MAX_MS, random });
    while (!signal.aborted) {
      const canaries = new CanaryObserver();
      // Create new passes, because the old ones may have observed changes that were never committed.
      const passes = leaderPasses(
        () => newId(random),
        () => random.float(),
        { ...this.#options, canaries, openRequests },
      );
      const runner = new PassRunner({
        passes,
        logger,
        stallClock,
        strict,
        onFailure: (name) => this.failedPasses.add(name),
      });
      runner.showAll(store.view());
      const unsubscribe = store.subscribe((commit) => {
        runner.observe(commit.events);
        this.#wake.raise();
      });
      const stopRecording = routerReports?.subscribe((nodeId, report) => {
        canaries.record(report.traffic);
        openRequests?.record(nodeId, report);
      });
      try {
        await this.#lead(runner, { signal, onCommit: () => backoff.reset() });
      } catch (error) {
        if (!isSwarmError(error, "Unavailable", "Internal", "ResourceExhausted")) throw error;
        logger.warn("failed to commit a run of the passes; retrying", { error: errorText(error) });
      } finally {
        unsubscribe();
        stopRecording?.();
      }
      await this.#wait(clock.now() + backoff.nextMs(), signal);
    }
  }

  /** Runs the passes until the signal aborts. Throws if a commit fails. */
  async #lead(
    runner: PassRunner,
    options: { readonly signal: AbortSignal; readonly onCommit: () => void },
  ): Promise<void> {
    const { store, clock } = this.#options;
    const { signal } = options;
    while (!signal.aborted) {
      const now = clock.now();
      const { changed, next } = await store.update((tx) => {
        const before = { ms: clock.monotonicMs(), failures: runner.failures };
        // Passes cache nodes, and this run commits after the changes in flight or not at all.
        runner.observe(store.inFlightEvents().filter(({ kind }) => kind === "node"));
        const result = runner.run(tx, now);
        this.#runTimes.add(clock.monotonicMs() - before.ms);
        this.#failures += runner.failures - before.failures;
        return result;
      });
      if (changed) options.onCommit();
      else if (next !== null && next <= now) await this.#wait(now + PAUSE_MS, signal);
      else {
        await this.#idle(next, signal);
        // Yield, so that responses to the calls that woke the passes go out first and simultaneous changes are batched.
        await this.#wait(clock.now(), signal);
      }
    }
  }

  /** Resolves at the next commit, at `next`, or when the signal aborts. */
  async #idle(next: UnixMs | null, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    const waitMs = next === null ? undefined : Math.min(IDLE_MAX_MS, Math.max(0, next - clock.now()));
    try {
      await this.#wake.waitAtMost(clock, waitMs, signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }

  async #wait(until: UnixMs, signal: AbortSignal): Promise<void> {
    const { clock } = this.#options;
    try {
      await clock.sleep(Math.max(0, until - clock.now()), signal);
    } catch (error) {
      if (!signal.aborted) throw error;
    }
  }
}
