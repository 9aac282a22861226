// Records the final usage of exited containers, so that jobs and crash loops between two samples are counted. Memory
// and network counters are already gone by then.

import { readEssentialStats } from "../../native/index.ts";
import type { Clock } from "../../proto/base/clock.ts";
import { MINUTE_MS } from "../../proto/model/monitoring/stats.ts";
import type { EngineContainer } from "../engine/types.ts";
import { taskOf, totalsOf } from "./container-sample.ts";
import type { Run, Span } from "./types.ts";

const RETENTION_MS = 2 * MINUTE_MS;
/** Beyond this limit, the oldest runs are dropped. */
const RUNS_MAX = 5_000;

export class ExitedRuns {
  readonly #clock: Clock;
  readonly #runs = new Map<string, Run & { readonly endMs: number }>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Call this after the container's processes have exited and before its cgroup is removed. */
  note(container: EngineContainer): void {
    const [running, view, endMs] = [container.running(), container.view(), this.#clock.monotonicMs()];
    const run = { id: view.id, startedAtMs: view.state.startedAtMs, task: taskOf(view), endMs };
    const runId = `${run.id} ${run.startedAtMs}`;
    if (running === undefined || view.owner === "build" || this.#runs.has(runId)) return;
    this.#runs.set(runId, { ...run, ...totalsOf(running.usage(readEssentialStats)) });
    for (const [key, oldest] of this.#runs) {
      if (this.#runs.size <= RUNS_MAX && oldest.endMs > endMs - RETENTION_MS) break;
      this.#runs.delete(key);
    }
  }

  within({ before, after }: Span): readonly Run[] {
    return [...this.#runs.values()].filter(({ endMs }) => endMs > before.monotonicMs && endMs <= after.monotonicMs);
  }
}
