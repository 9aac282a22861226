// Takes each long operation through two hours without a leader, and checks that its stall limit still ends it if a node
// stalls under a leader. A migration is not listed, because only the CLI advances it and measures its --timeout.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { OPERATION_KINDS, type OperationKind } from "../../../../proto/model/operation.ts";
import { ManagerGroup } from "../../../support/manager/manager-group.ts";
import { RotatingGroup } from "../../../support/manager/rotating-group.ts";
import * as start from "./stalled-operations.ts";

const { DONE, RUNNING } = start;
const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const OUTAGE_MS = 2 * HOUR_MS;
const RECONNECT_MS = 30_000;

type Row = readonly [
  kind: OperationKind | undefined,
  name: string,
  begin: (t: TestContext) => Promise<start.Stalled> | start.Stalled,
  limitMs: number,
  failure: RegExp,
];

const OPERATIONS: readonly Row[] = [
  ["deploy", "a deploy", () => start.deploy(), 10 * MINUTE_MS, /not done after 10m/],
  ["deploy", "a stack's removal", start.stackRemoval, 10 * MINUTE_MS, /before its task had stopped/],
  ["update", "a service update", () => start.update(), 10 * MINUTE_MS, /is not running 10m0s after it was created/],
  ["drain", "a drain", () => start.move("drain"), 10 * MINUTE_MS, /tries another node/],
  ["move", "a move", () => start.move("command"), 10 * MINUTE_MS, /the copy made no progress/],
  ["backup", "a backup", start.backup, HOUR_MS, /node host-a made no progress/],
  ["restore", "a restore", start.restore, HOUR_MS, /node host-b made no progress/],
  ["restore-test", "a restore test", start.restoreTest, HOUR_MS, /made no progress/],
  ["failover", "the wait for a failover", start.failover, 3 * MINUTE_MS, /the standby was promoted/],
  ["growth", "a growth", start.growth, 10 * MINUTE_MS, /timed out/],
  ["conversion", "a conversion", start.conversion, 10 * MINUTE_MS, /it made no progress/],
  ["recovery", "a recovery", start.recovery, HOUR_MS, /node host-m made no progress/],
  ["replacement", "a manager's replacement", start.managerReplacement, 5 * MINUTE_MS, /did not join within 5 minutes/],
  ["upgrade", "an upgrade", start.upgrade, 15 * MINUTE_MS, /w1: timed out after 15 minutes/],
  ["reboot", "a reboot", start.reboot, 15 * MINUTE_MS, /has not booted after 15 minutes/],
  [undefined, "a one-off run", start.oneOffRun, 45_000, /the job was removed/],
];

const WITHOUT_LIMIT: readonly OperationKind[] = [
  "activation",
  "cluster-restore",
  "role-change",
  "ca-rotation",
  "migration",
];

test("every kind of operation has a row, or is declared to have no stall limit", () => {
  const kinds = new Set([...OPERATIONS.flatMap(([kind]) => kind ?? []), ...WITHOUT_LIMIT]);
  assert.deepEqual(kinds, new Set(OPERATION_KINDS));
});

for (const [, name, begin, limitMs, failure] of OPERATIONS) {
  for (const next of ["witness", "restarted"] as const)
    test(`${name} completes after two hours without a leader (${next})`, async (t) => {
      const operation = await begin(t);
      await operation.pass(5_000);
      await operation.loseLeader(OUTAGE_MS, next);
      await operation.pass(0);
      // This is longer than the time that nodes get to reconnect.
      await operation.pass(RECONNECT_MS + 5_000);
      assert.equal(operation.outcome(), RUNNING);
      operation.heal();
      for (let round = 0; round < 30 && operation.outcome() === RUNNING; round += 1) await operation.pass(2_000);
      assert.equal(operation.outcome(), DONE);
    });

  test(`${name} reaches its limit if its node stalls under a leader`, async (t) => {
    const operation = await begin(t);
    await operation.pass(limitMs - 5_000);
    assert.equal(operation.outcome(), RUNNING);
    await operation.pass(10_000);
    assert.match(operation.outcome(), failure);
  });

  test(`${name} reaches its limit although no leader lasts that long`, async (t) => {
    const operation = await begin(t);
    const termMs = Math.max(RECONNECT_MS + 5_000, limitMs / 4);
    for (let ledMs = 0; ledMs <= limitMs && operation.outcome() === RUNNING; ledMs += termMs) {
      await operation.loseLeader(5_000, "witness");
      await operation.pass(0);
      await operation.pass(termMs);
    }
    assert.match(operation.outcome(), failure);
  });
}

test("a timeout that the user specified includes the time without a leader", async () => {
  for (const [operation, failure] of [
    [await start.deploy({ timeoutMs: HOUR_MS }), /not done after 1h/],
    [start.update(HOUR_MS), /is not running 1h0m0s after it was created/],
  ] as const) {
    await operation.loseLeader(OUTAGE_MS, "witness");
    await operation.pass(0);
    assert.match(operation.outcome(), failure);
  }
});

test("a CA rotation, which has no limit, completes after two hours without a leader", async (t) => {
  const group = await ManagerGroup.of(1, { seed: 1 });
  t.after(() => group.close());
  const nodes = await RotatingGroup.over(group);
  await nodes.join();
  const { rotation } = await nodes.start();
  group.kill(group.machine("m1"));
  await group.clock.advance(OUTAGE_MS);
  await group.restart(group.machine("m1"));
  await group.until("it leads", () => group.leading !== undefined);
  for (let phase = 0; phase < 3; phase += 1) await nodes.follow();
  const after = await nodes.rootCa();
  assert.deepEqual([after.rotation, after.caDigest], [undefined, rotation?.caDigest]);
});
