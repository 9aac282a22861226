// Tests the retry loop's delays, limits and cancellation.

import assert from "node:assert/strict";
import { test } from "node:test";
import { AssertionError } from "../../../../proto/base/assert.ts";
import { Backoff } from "../../../../proto/base/backoff.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { retry } from "../../../../proto/base/retry.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

test("retry backs off until a success, which resets the backoff", async ({ signal }) => {
  const clock = new ManualClock(0);
  const delay = new Backoff({ firstMs: 100, maxMs: 300, random: { ...seededRandom(1), float: () => 1 } });
  const retries: number[][] = [];
  const result = retry({ clock, signal, delay, onRetry: (_, attempt) => retries.push([attempt, clock.now()]) }, () =>
    retries.length < 3 ? Promise.reject(new Error("busy")) : Promise.resolve(clock.now()),
  );
  await clock.advance(1_000);
  assert.equal(await result, 600);
  assert.deepEqual(retries, [
    [1, 0],
    [2, 100],
    [3, 300],
  ]);
  assert.equal(delay.tries, 0);
});

for (const [name, policy, error, expected, attempts] of [
  ["the last attempt", { attemptsMax: 2 }, new Error("busy"), /busy/, 2],
  ["a permanent error", { retryIf: () => false }, new Error("denied"), /denied/, 1],
  ["a failed assertion", { retryIf: () => true }, new AssertionError("bug"), /bug/, 1],
  ["an abort", {}, new Error("busy"), /stopped/, 4],
] as const)
  test(`retry stops at ${name}`, async () => {
    const clock = new ManualClock();
    const stop = new AbortController();
    clock.after(35, () => stop.abort(new Error("stopped")));
    const action = test.mock.fn(() => Promise.reject(error));
    const result = retry({ clock, signal: stop.signal, delay: 10, ...policy }, action);
    await Promise.all([assert.rejects(result, expected), clock.advance(100)]);
    assert.equal(action.mock.callCount(), attempts);
  });
