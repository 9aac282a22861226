// Tests which time the stall clock counts, given what its manager sees of the leadership.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { LeaderWatch } from "../../../../manager/app/leader/leader-watch.ts";
import type { Member } from "../../../../manager/persistence/replication/membership.ts";
import type { LeadershipState } from "../../../../manager/persistence/replication/replicated-log-options.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const MINUTE_MS = 60_000;
const LEADER = { nodeId: "m1" } as Member;

/** A manager that has seen a working leader for five minutes of a limit of ten. */
async function halfway(t: TestContext, role: LeadershipState["role"]) {
  const timers = new ManualClock();
  const world = { role, term: 1, leader: LEADER as Member | undefined, isBlocked: false, isServing: true, jumpMs: 0 };
  const now = (): number => timers.now() + world.jumpMs;
  const watch = new LeaderWatch({
    clock: { now, monotonicMs: now, after: timers.after.bind(timers), sleep: timers.sleep.bind(timers) },
    log: {
      status: () => world,
      get isBlocked() {
        return world.isBlocked;
      },
    },
    isServing: () => world.isServing,
  });
  void watch.run(t.signal);
  const startMs = now();
  await timers.advance(5 * MINUTE_MS);
  const leftSeconds = (fromMs = startMs, limitMs = 10 * MINUTE_MS): number =>
    (watch.read(now()).deadline({ fromMs, limitMs }) - now()) / 1_000;
  return { world, now, leftSeconds, pass: (ms: number) => timers.advance(ms) };
}

for (const [what, role, change] of [
  ["a follower without a leader", "follower", { leader: undefined }],
  ["a leader that keeps its term but cannot commit", "leader", { isBlocked: true }],
  ["a leader that is still migrating", "leader", { isServing: false }],
] as const)
  test(`the clock stands still on ${what}`, async (t) => {
    const { leftSeconds, pass, world } = await halfway(t, role);
    const before = { ...world };
    assert.equal(leftSeconds(), 300);
    Object.assign(world, change);
    await pass(20 * MINUTE_MS);
    assert.equal(leftSeconds(), 300);
    Object.assign(world, before);
    // The outage lasts until the next sample.
    await pass(1_000 + MINUTE_MS);
    assert.equal(leftSeconds(), 240);
  });

test("a suspension does not count, even if the clock is read before its next sample", async (t) => {
  const { leftSeconds, world } = await halfway(t, "leader");
  world.jumpMs = 120 * MINUTE_MS;
  assert.equal(leftSeconds(), 300);
});

test("an election costs only its own time, but leaves the nodes 30 seconds to reconnect", async (t) => {
  const { leftSeconds, now, pass, world } = await halfway(t, "follower");
  const elect = (): Promise<void> => {
    Object.assign(world, { role: "leader", term: world.term + 1 });
    return pass(1_000);
  };
  await elect();
  assert.equal(leftSeconds(), 300);
  await pass(295_000);
  await elect();
  assert.deepEqual([leftSeconds(), leftSeconds(now() - MINUTE_MS, 4_000)], [30, 4]);
});

test("a limit that began before the manager started, or in the future, counts from the start", async (t) => {
  const { leftSeconds, now } = await halfway(t, "leader");
  assert.deepEqual([leftSeconds(0), leftSeconds(now() + 60 * MINUTE_MS)], [300, 300]);
});

test("limits start again if the wall clock is set back", async (t) => {
  const { leftSeconds, now, pass, world } = await halfway(t, "leader");
  await pass(20 * MINUTE_MS);
  const fromMs = now();
  world.jumpMs = -2 * MINUTE_MS;
  assert.equal(leftSeconds(fromMs), 600);
});
