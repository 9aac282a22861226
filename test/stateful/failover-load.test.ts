// PostgreSQL with automatic failover runs pgbench for an hour, beside containers that keep the CPUs and the disk busy.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { numberInEnv } from "../support/whole-number.ts";
import { untilProtected } from "../volumes/support/protection.ts";
import { FailoverDatabase } from "./support/failover/database.ts";
import { checkedTransactions, initializePgbench, startPgbench } from "./support/pgbench.ts";

const MINUTES = numberInEnv("TSSWARM_TEST_MINUTES", 1) ?? 60;
const SAMPLE_MS = 5_000;
const LOAD = "while :; do :; done & while dd if=/dev/zero of=/load/file bs=1M count=32 conv=fsync; do sleep 1; done";
const database = await FailoverDatabase.open("load", "4G");
const { clients, lab } = database;

test(`${MINUTES} minutes of load cause no failover and no freeze`, async (t) => {
  t.after(() => clients.stop());
  const { home } = await untilProtected(lab, "data");
  await initializePgbench(lab.lab, lab.address(home), 5);
  await lab.create("load", "--mode", "global", "--mount", "target=/load", "tsswarm/demo:1", "sh", "-c", LOAD);
  const loaders = async () => (await lab.untilRunning("load", 4)).map(({ id }) => id).sort();
  const before = await loaders();
  const problems: string[] = [];
  const observed = await database.observe(async () => {
    const stop = startPgbench(lab.lab, lab.address(home), ["--rate=50", `--time=${MINUTES * 60 + 600}`]);
    t.after(stop);
    for (const endMs = performance.now() + MINUTES * 60_000; performance.now() < endMs;) {
      await sleep(SAMPLE_MS);
      problems.push(
        await lab.until((view) => view.volumes("data").find((copy) => copy.protection)?.protection?.problem),
      );
    }
    assert.equal(await stop(), undefined);
  });
  const unprotected = problems.filter((problem) => problem !== "");
  t.diagnostic(
    `unprotected in ${unprotected.length} of ${problems.length} samples: ${[...new Set(unprotected)].join("; ")}`,
  );
  t.diagnostic(`${await checkedTransactions(lab.lab, lab.address(home))} transactions, ${clients.acks.length} inserts`);
  assert.deepEqual(observed, { writers: [home], lost: [], froze: false });
  assert.deepEqual(await loaders(), before);
  // A disarmed volume cannot freeze, so it would pass without showing anything.
  assert.ok(unprotected.length < problems.length / 10);
});
