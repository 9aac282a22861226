// Tests the delays between an agent's connection attempts, and its registration timeout.

import assert from "node:assert/strict";
import { test } from "node:test";
import { SessionRetries } from "../../../agent/session-retries.ts";
import { seededRandom } from "../../../proto/base/random.ts";

const retriesOf = (nodes: number, seed = 1): SessionRetries =>
  new SessionRetries({ random: seededRandom(seed), nodeCount: () => nodes, managerCount: () => 3 });
const LOST = { cause: "error", sessionMs: 60_000 } as const;
const REFUSED = { cause: "error", sessionMs: undefined } as const;
const TIMED_OUT = { cause: "timeout", sessionMs: undefined } as const;

test("in a small cluster, an agent tries every manager promptly and waits 5 s for each", () => {
  const retries = retriesOf(50);
  assert.deepEqual([retries.failed(TIMED_OUT), retries.failed(TIMED_OUT)], [100, 100]);
  assert.equal(retries.registerTimeoutMs({ isRedirected: true }), 5_000);
});

test("in a large cluster, an agent waits longer after a redirect or a timeout, until it has had a session", () => {
  const retries = retriesOf(1_000);
  assert.equal(retries.registerTimeoutMs({ isRedirected: true }), 62_000);
  const timeouts = [REFUSED, TIMED_OUT, REFUSED, { ...LOST, cause: "timeout" } as const].map((attempt) => {
    retries.failed(attempt);
    return retries.registerTimeoutMs({ isRedirected: false });
  });
  assert.deepEqual(timeouts, [5_000, 62_000, 62_000, 5_000]);
  assert.equal(retriesOf(100_000).registerTimeoutMs({ isRedirected: true }), 120_000);
});

test("in a large cluster, the first retry is prompt and later ones spread over 1.5 heartbeat periods", () => {
  const agents = Array.from({ length: 200 }, (_, seed) => retriesOf(1_000, seed));
  assert.ok(agents.every((retries) => retries.failed(LOST) <= 100));
  const delays = agents.map((retries) => retries.failed(REFUSED));
  assert.ok(Math.max(...delays) <= 7_500);
  const bySecond = Map.groupBy(delays, (ms) => Math.floor(ms / 1_000));
  assert.ok(bySecond.values().every(({ length }) => length < 50));
});

test("a new node, which does not know the cluster's size, waits longer only after a timeout", () => {
  const retries = retriesOf(0);
  assert.equal(retries.failed(REFUSED), 100);
  assert.equal(retries.registerTimeoutMs({ isRedirected: false }), 5_000);
  retries.failed(TIMED_OUT);
  assert.equal(retries.registerTimeoutMs({ isRedirected: false }), 32_000);
});
