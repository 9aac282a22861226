// A protected volume's lease and replication continue when a daemon restarts while the cluster has no leader.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { isAlive, running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { FAILOVER_OPTIONS, isFrozen, untilProtected } from "./support/protection.ts";

/** Longer than a short lease. */
const WATCH_MS = 15_000;

const lab = await openTestLab({ name: "noquor", managers: 3, workers: 2 });

function replicatedAtMs(node: string): number {
  const record = readFileSync(`${labNodePaths(lab.lab.name, node).stateDir}/volumes/data/volume.json`, "utf8");
  return Number(/"replicatedAtMs":\s*(\d+)/.exec(record)?.[1]);
}

test("both daemons restart without a quorum, replication resumes, and the task never freezes", async () => {
  const mount = `src=data,dst=/data,volume-opt=size=256M,${FAILOVER_OPTIONS}`;
  await lab.create("db", "--constraint", "node.role==worker", "--mount", mount, "tsswarm/demo:1");
  const task = await running(lab, "db");
  const { home, standby } = await untilProtected(lab, "data");
  await Promise.all(["m1", "m2"].map((node) => lab.kill(node)));
  await Promise.all([home, standby].map((node) => lab.kill(node)));
  const killedAtMs = Date.now();
  await Promise.all([home, standby].map((node) => lab.start(node)));
  for (let ms = 0; ms < WATCH_MS; ms += 250) {
    assert.ok(!isFrozen(lab, home), `frozen after ${ms} ms`);
    await sleep(250);
  }
  await eventually(() => replicatedAtMs(standby) > killedAtMs || undefined);
  await lab.start("m1");
  assert.deepEqual(await untilProtected(lab, "data"), { home, standby });
  assert.ok(isAlive(task));
});
