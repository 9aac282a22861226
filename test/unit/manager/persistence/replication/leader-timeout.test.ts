// Tests that the managers of a large cluster tolerate a stalled leader for longer.

import assert from "node:assert/strict";
import { test } from "node:test";
import { LeaderHealthCheck } from "../../../../../manager/persistence/replication/leader-health.ts";
import { leaderTimeoutFactor } from "../../../../../manager/persistence/replication/ticker.ts";
import { LogGroup } from "../../../../support/raft/log-group.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

for (const [nodes, minMs, maxMs] of [
  [249, 800, 3_000],
  [1_000, 4_400, 11_000],
  [10_000, 4_400, 11_000],
] as const)
  test(`with ${nodes} nodes, a silent leader is replaced after ${minMs} to ${maxMs} ms`, async () => {
    const group = await LogGroup.of(3, { seed: 1, timeoutFactor: leaderTimeoutFactor(nodes) });
    const { followers } = group;
    const { raftId } = group.lead().self;
    group.network.stall(raftId);
    await group.clock.advance(minMs);
    assert.deepEqual(
      followers.map(({ log }) => log.status().leader?.raftId),
      [raftId, raftId],
    );
    await group.until("another member leads", () => followers.some((each) => each === group.leader), maxMs - minMs);
    assert.equal(await group.write(group.lead()), "committed");
    await group.close();
  });

test("a leader that closed its connections is replaced as quickly as in a small cluster", async () => {
  const group = await LogGroup.of(3, { seed: 1, timeoutFactor: leaderTimeoutFactor(1_000) });
  group.kill(group.lead().self.raftId);
  await group.until("another member leads", () => group.leader !== undefined, 3_000);
  assert.equal(await group.write(group.lead()), "committed");
  await group.close();
});

test("a busy leader of a large cluster does not transfer its load to the next manager", () => {
  const verdict = (loopDelayMs: number, timeoutFactor: number): string | undefined => {
    const check = new LeaderHealthCheck(new ManualClock());
    const health = { loopDelayMs, timeoutFactor, appendSinceMs: undefined, full: undefined };
    return Array.from({ length: 5 }, () => check.check(health)).at(-1);
  };
  assert.equal(verdict(500, 1), "its event loop is delayed by 500 ms");
  assert.equal(verdict(500, 5), undefined);
  assert.equal(verdict(2_000, 5), "its event loop is delayed by 2000 ms");
});
