// A protected volume's lease and replication continue when a daemon restarts while the cluster has no leader.

import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { isAlive, running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { FAILOVER_OPTIONS, isFrozen, untilProtected } from "./support/protection.ts";

/** Longer than any lease. */
const WATCH_MS = 33_000;

const lab = await openTestLab({ name: "noquor", managers: 3, workers: 2 });

test("the standby's daemon restarts without a quorum, and the task never freezes", async () => {
  const mount = `src=data,dst=/data,volume-opt=size=256M,${FAILOVER_OPTIONS}`;
  await lab.create("db", "--constraint", "node.role==worker", "--mount", mount, "tsswarm/demo:1");
  const task = await running(lab, "db");
  const { home, standby } = await untilProtected(lab, "data");
  await Promise.all(["m1", "m2"].map((node) => lab.kill(node)));
  await lab.kill(standby);
  await lab.start(standby);
  for (let ms = 0; ms < WATCH_MS; ms += 250) {
    assert.ok(!isFrozen(lab, home), `frozen after ${ms} ms`);
    await sleep(250);
  }
  await lab.start("m1");
  assert.deepEqual(await untilProtected(lab, "data"), { home, standby });
  assert.ok(isAlive(task));
});
