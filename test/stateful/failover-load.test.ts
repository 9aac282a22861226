// PostgreSQL with automatic failover runs pgbench for an hour, beside containers that use all the CPU time and disk
// bandwidth that they can get. Now and then, one daemon or all of them are paused.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { numberInEnv } from "../support/whole-number.ts";
import { untilProtected } from "../volumes/support/protection.ts";
import { signalDaemon } from "./support/failover/actions.ts";
import { FailoverDatabase, PAIR, QUORUM } from "./support/failover/database.ts";
import { checkedTransactions, initializePgbench, startPgbench } from "./support/pgbench.ts";

const MINUTES = numberInEnv("TSSWARM_TEST_MINUTES", 1) ?? 60;
const PAUSE_MS = 20_000;
const RECOVERY_MS = 25_000;
const SAMPLES_PER_PAUSE = 9;
const SAMPLE_MS = 5_000;
const LOAD = "while :; do :; done & while dd if=/dev/zero of=/load/file bs=1M count=256 conv=fsync; do :; done";
const OPTIONS = "volume-opt=size=4G,volume-opt=replicas=2,volume-opt=failover-max-loss=30s";
const database = await FailoverDatabase.open("load", OPTIONS);
const { clients, lab } = database;

async function pause(nodes: readonly string[]): Promise<void> {
  for (const node of nodes) signalDaemon(lab, node, "SIGSTOP");
  await sleep(PAUSE_MS);
  for (const node of nodes) signalDaemon(lab, node, "SIGCONT");
  await sleep(RECOVERY_MS);
}

test(`${MINUTES} minutes of load and paused daemons cause no failover and no freeze`, async (t) => {
  t.after(() => clients.stop());
  const { home, standby } = await untilProtected(lab, "data");
  await initializePgbench(lab.lab, lab.address(home), 5);
  await lab.create("load", "--mode", "global", "--mount", "target=/load", "tsswarm/demo:1", "sh", "-c", LOAD);
  const databaseTask = async () => (await lab.untilRunning("db", 1))[0]?.id;
  const before = await databaseTask();
  const victims = [[...PAIR, ...QUORUM], [home], [standby], PAIR, ["m1", ...QUORUM]];
  const problems: string[] = [];
  const observed = await database.observe(async () => {
    const stop = startPgbench(lab.lab, lab.address(home), [`--time=${MINUTES * 60 + 600}`]);
    t.after(stop);
    for (let turn = 0, endMs = performance.now() + MINUTES * 60_000; performance.now() < endMs; turn += 1) {
      await pause(victims[turn % victims.length] ?? []);
      await lab.untilRunning("load", 4);
      for (let sample = 0; sample < SAMPLES_PER_PAUSE; sample += 1) {
        await sleep(SAMPLE_MS);
        problems.push(
          await lab.until((view) => view.volumes("data").find((copy) => copy.protection)?.protection?.problem),
        );
      }
    }
    assert.equal(await stop(), undefined);
  });
  const unprotected = problems.filter((problem) => problem !== "");
  t.diagnostic(
    `unprotected in ${unprotected.length} of ${problems.length} samples: ${[...new Set(unprotected)].join("; ")}`,
  );
  t.diagnostic(`${await checkedTransactions(lab.lab, lab.address(home))} transactions, ${clients.acks.length} inserts`);
  assert.deepEqual(observed, { writers: [home], lost: [], froze: false });
  assert.equal(await databaseTask(), before);
  // A disarmed volume cannot freeze, so it would pass without showing anything.
  assert.ok(unprotected.length < problems.length / 10);
});
