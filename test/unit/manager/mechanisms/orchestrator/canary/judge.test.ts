// Tests the judge of traffic canaries with simulated releases, and at the edges of its rules.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Traffic, judge } from "../../../../../../manager/mechanisms/orchestrator/canary/judge.ts";
import { HEALTHY, simulateReleases } from "../../../../../support/clusters/canary-simulation.ts";

function traffic(requests: number, { errors = 0, bucket = 1 } = {}): Traffic {
  return { requests, errors, latencyCounts: [...Array.from({ length: bucket }, () => 0), requests] };
}

function verdict(versions: { readonly canary: Traffic; readonly baseline: Traffic }, observedMs = 60_000): string {
  const judgement = judge({ ...versions, observedMs }, 60_000);
  return judgement.kind === "wait" ? "wait" : `${judgement.kind}: ${judgement.reason}`;
}

test("at least 99 of 100 releases with 5% errors are rolled back, long before their 1,000 requests", () => {
  const { requestsUntilRollback, rolledBack } = simulateReleases({ canary: { ...HEALTHY, errorRate: 0.05 } });
  assert.ok(rolledBack >= 99, `${rolledBack} rolled back`);
  assert.ok(requestsUntilRollback < 300, `after ${requestsUntilRollback} requests`);
});

test("at most 1 of 100 releases with the baseline's 0.1% errors is rolled back", () => {
  const { promoted, rolledBack } = simulateReleases({ canary: HEALTHY });
  assert.ok(rolledBack <= 1 && promoted >= 97, `${rolledBack} rolled back, ${promoted} promoted`);
});

test("a release that is three times as slow is rolled back, and a slightly slower one is not", () => {
  assert.equal(simulateReleases({ canary: { ...HEALTHY, latencyMs: 60 } }, { count: 10 }).rolledBack, 10);
  assert.equal(simulateReleases({ canary: { ...HEALTHY, latencyMs: 26 } }, { count: 10 }).promoted, 10);
});

test("a failing baseline is no excuse for being worse, and only a clear improvement is promoted", () => {
  const baseline = { ...HEALTHY, errorRate: 0.2 };
  const against = (errorRate: number): ReturnType<typeof simulateReleases> =>
    simulateReleases({ baseline, canary: { ...HEALTHY, errorRate } }, { count: 10 });
  assert.equal(against(0.4).rolledBack, 10);
  assert.equal(against(0.2).paused, 10);
  assert.equal(against(0.08).promoted, 10);
});

test("too little traffic for either version pauses, unless the few requests clearly fail", () => {
  assert.equal(
    verdict({ canary: traffic(99), baseline: traffic(2_000) }),
    "pause: had too little traffic: it got 99 requests in 1m0s and the old version 2000, and each needs 100",
  );
  assert.match(verdict({ canary: traffic(500), baseline: traffic(0) }), /^pause: had too little traffic/);
  assert.equal(
    verdict({ canary: traffic(12, { errors: 12 }), baseline: traffic(240) }, 5_000),
    "rollBack: failed 12 of 12 requests (100%), against 0 of 240 requests (0%) for the old version",
  );
});

test("a few early errors wait for the end, where weak evidence pauses", () => {
  assert.equal(verdict({ canary: traffic(20, { errors: 6 }), baseline: traffic(400) }, 5_000), "wait");
  const baseline = traffic(19_000, { errors: 19 });
  assert.match(verdict({ canary: traffic(1_000, { errors: 6 }), baseline }), /^pause: may be worse: it failed 6 of/);
});

test("errors count even if their requests were sent before the observation", () => {
  assert.match(verdict({ canary: traffic(0, { errors: 50 }), baseline: traffic(1_000) }), /^rollBack: failed 50 of 50/);
});

test("a tiny difference is no regression, however many requests prove it", () => {
  const canary = traffic(1e7, { errors: 12_000 });
  assert.match(verdict({ canary, baseline: traffic(2e8, { errors: 200_000 }) }), /^promote/);
});

test("latency rolls back only from half of the duration, and never for crossing one bound", () => {
  const versions = { canary: traffic(500, { bucket: 6 }), baseline: traffic(9_500, { bucket: 3 }) };
  assert.equal(verdict(versions, 29_000), "wait");
  assert.equal(
    verdict(versions, 30_000),
    "rollBack: took over 250ms for 500 of 500 responses (100%), against 0 of 9500 responses (0%) for the old version",
  );
  assert.match(verdict({ ...versions, canary: traffic(500, { bucket: 4 }) }), /^promote/);
});

test("a large rise in 4xx pauses, early only if it is drastic, and never hides errors", () => {
  const rejecting = (bad: number, errors = 0): Traffic => ({
    ...traffic(500, { errors }),
    rejected: { bad, total: 500 },
  });
  const baseline = rejecting(10);
  assert.equal(
    verdict({ canary: rejecting(500), baseline }, 5_000),
    "pause: returned a 4xx status in 500 of 500 responses (100%), against 10 of 500 responses (2%) for the old version",
  );
  assert.equal(verdict({ canary: rejecting(100), baseline }, 59_000), "wait");
  assert.match(verdict({ canary: rejecting(100), baseline }), /^pause: returned a 4xx/);
  assert.match(verdict({ canary: rejecting(501), baseline }), /^pause: returned a 4xx/);
  assert.match(verdict({ canary: rejecting(50), baseline }), /^promote/);
  assert.match(verdict({ canary: rejecting(400, 100), baseline }), /^rollBack: failed/);
});

test("when a visitor's requests fail together, steady 4xx still pass and bad releases do not", () => {
  const baseline = { ...HEALTHY, errorRate: 0, rejectionRate: 0.3 };
  const outcomes = (changes: Partial<typeof baseline>): ReturnType<typeof simulateReleases> =>
    simulateReleases({ baseline, canary: { ...baseline, ...changes }, burst: 5 }, { count: 20 });
  assert.equal(outcomes({}).promoted, 20);
  assert.equal(outcomes({ rejectionRate: 0.55 }).paused, 20);
  assert.equal(outcomes({ errorRate: 0.05 }).rolledBack, 20);
});

test("errors that come in bursts of 20 in both versions rarely roll back, and a real rise is never promoted", () => {
  const baseline = { ...HEALTHY, errorRate: 0.01 };
  const { rolledBack } = simulateReleases({ baseline, canary: baseline, burst: 20 }, { count: 50 });
  assert.ok(rolledBack <= 3, `${rolledBack} rolled back`);
  const canary = { ...HEALTHY, errorRate: 0.2 };
  assert.equal(simulateReleases({ baseline, canary, burst: 20 }, { count: 10 }).promoted, 0);
});
