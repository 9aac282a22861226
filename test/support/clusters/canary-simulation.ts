// Simulates releases for the canary's judge: random requests for both versions, and one look each second as on the
// leader. The unit tests assert on the outcomes, and the HTTP benchmark prints them.

import { type Scatter, withInterval } from "../../../manager/mechanisms/orchestrator/canary/dispersion.ts";
import { type Judgement, type Traffic, judge } from "../../../manager/mechanisms/orchestrator/canary/judge.ts";
import { LOOK_INTERVAL_MS } from "../../../manager/mechanisms/orchestrator/canary/observer.ts";
import { type Random, seededRandom } from "../../../proto/base/random.ts";
import { LATENCY_BOUNDS_MS } from "../../../proto/model/routes/latency.ts";

export interface Version {
  readonly errorRate: number;
  /** The fraction of responses with a 4xx status. */
  readonly rejectionRate?: number;
  /** The median. Nine in ten responses take between half and twice as long. */
  readonly latencyMs: number;
}

export interface Release {
  readonly canary: Version;
  readonly baseline?: Version;
  /** Over the full duration. */
  readonly canaryRequests?: number;
  /** How many requests in a row fail or succeed together, as those of one visitor can. */
  readonly burst?: number;
}

export interface Outcomes {
  readonly promoted: number;
  readonly rolledBack: number;
  readonly paused: number;
  /** The mean number of requests that a canary got before it was rolled back. */
  readonly requestsUntilRollback: number;
}

export const HEALTHY: Version = { errorRate: 0.001, latencyMs: 20 };
const SHARE = 0.05;
const DURATION_MS = 300_000;

export function simulateReleases(
  release: Release,
  { count = 100, seed = 1 }: { readonly count?: number; readonly seed?: number } = {},
): Outcomes {
  const random = seededRandom(seed);
  const results = Array.from({ length: count }, () => simulateRelease(release, random));
  const having = (kind: Judgement["kind"]): typeof results => results.filter((result) => result.kind === kind);
  const rolledBack = having("rollBack");
  return {
    promoted: having("promote").length,
    rolledBack: rolledBack.length,
    paused: having("pause").length,
    requestsUntilRollback: rolledBack.reduce((sum, { requests }) => sum + requests, 0) / Math.max(1, rolledBack.length),
  };
}

function simulateRelease(release: Release, random: Random): { kind: Judgement["kind"]; requests: number } {
  const { burst = 1, canaryRequests = 1_000 } = release;
  const [canary, baseline] = [new Counter(release.canary, burst), new Counter(release.baseline ?? HEALTHY, burst)];
  for (let observedMs = LOOK_INTERVAL_MS; ; observedMs += LOOK_INTERVAL_MS) {
    const requests = (canaryRequests * observedMs) / DURATION_MS;
    canary.serveUntil(Math.round(requests), random);
    baseline.serveUntil(Math.round((requests * (1 - SHARE)) / SHARE), random);
    const { kind } = judge({ canary, baseline, observedMs }, DURATION_MS);
    if (kind !== "wait") return { kind, requests: canary.requests };
  }
}

class Counter implements Traffic {
  requests = 0;
  errors = 0;
  scatter?: Scatter;
  readonly latencyCounts: number[] = [...LATENCY_BOUNDS_MS.map(() => 0), 0];
  readonly rejected: { bad: number; total: number } = { bad: 0, total: 0 };
  readonly #errorRate: number;
  readonly #rejectionRate: number;
  readonly #burst: number;
  #outcome = 0;
  /** For each bucket, the probability that a response is in it or a faster one (a log-logistic distribution). */
  readonly #within: readonly number[];

  constructor({ errorRate, latencyMs, rejectionRate = 0 }: Version, burst: number) {
    this.#burst = burst;
    this.#rejectionRate = rejectionRate;
    this.#errorRate = errorRate;
    this.#within = [...LATENCY_BOUNDS_MS.map((boundMs) => 1 / (1 + (latencyMs / boundMs) ** 4.25)), 1];
  }

  serveUntil(requests: number, random: Random): void {
    const before = { bad: this.errors, total: this.requests };
    for (; this.requests < requests; this.requests += 1) {
      if (this.requests % this.#burst === 0) this.#outcome = random.float();
      if (this.#outcome < this.#errorRate) this.errors += 1;
      else if (this.#outcome < this.#errorRate + this.#rejectionRate) this.rejected.bad += 1;
      this.rejected.total += 1;
      const draw = random.float();
      const bucket = this.#within.findIndex((probability) => draw < probability);
      this.latencyCounts[bucket] = (this.latencyCounts[bucket] ?? 0) + 1;
    }
    this.scatter = withInterval({ bad: this.errors - before.bad, total: this.requests - before.total }, this.scatter);
  }
}
