// A volume with the smallest maximum loss never freezes while daemons, keepers or its standby fail, and fails over fast.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { daemonPid } from "../../deploy/lab/process.ts";
import { bootTimeMs } from "../../native/index.ts";
import { SHORT } from "../../proto/model/volume/lease.ts";
import { isAlive, running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { guardOf, isFrozen, keeperOf, shortLeaseOf, termOf, untilProtected } from "./support/protection.ts";

const NODES = ["m1", "m2", "m3"];
const MOUNT = "src=data,dst=/data,volume-opt=size=256M,volume-opt=replicas=2,volume-opt=failover-max-loss=15s";
const WRITER = "while echo row >> /data/rows; do sleep 0.2; done";

const lab = await openTestLab({ name: "short", managers: 3, workers: 0 });
// The test watches the cluster through m1.
await lab.create("db", "--constraint", "node.hostname!=m1", "--mount", MOUNT, "tsswarm/demo:1", "sh", "-c", WRITER);
let froze = false;
const watch = setInterval(() => (froze ||= NODES.some((node) => isFrozen(lab, node))), 100);
after(() => clearInterval(watch));

const signalAll = (signal: NodeJS.Signals) => {
  for (const node of NODES) process.kill(daemonPid(lab.lab, node) ?? assert.fail(`${node} has no daemon`), signal);
};

test("a pause of all daemons, their restarts and killed keepers leave the lease armed", async () => {
  const task = await running(lab, "db");
  const pair = await untilProtected(lab, "data");
  const lease = shortLeaseOf(lab, pair.home) ?? assert.fail("the lease is not short");
  const assertUnchanged = async (fault: string) => {
    assert.deepEqual(await untilProtected(lab, "data"), pair, fault);
    assert.deepEqual([shortLeaseOf(lab, pair.home), froze, isAlive(task)], [lease, false, true], fault);
  };
  signalAll("SIGSTOP");
  await sleep(20_000).finally(() => signalAll("SIGCONT"));
  await sleep(SHORT.disarmMs);
  await assertUnchanged("a pause");
  process.kill(keeperOf(lab, pair.home) ?? assert.fail("no keeper runs"), "SIGKILL");
  await sleep(SHORT.disarmMs);
  await lab.stop(pair.home);
  await lab.start(pair.home);
  await lab.kill(pair.standby);
  await lab.start(pair.standby);
  await assertUnchanged("restarts");
});

test("the standby takes over within 20 seconds of a power cut", async (t) => {
  const { home } = await untilProtected(lab, "data");
  const old = await running(lab, "db");
  // A renewal that the daemons relayed to the restarted keeper must have run out.
  await eventually(() => (termOf(lab, home)?.deadlineMs ?? Infinity) <= bootTimeMs() + SHORT.leaseMs || undefined);
  const cutMs = performance.now();
  await lab.cut(home, "both");
  await lab.powerOff(home);
  await running(lab, "db", old);
  const tookMs = Math.round(performance.now() - cutMs);
  t.diagnostic(`the failover took ${tookMs} ms`);
  await lab.heal(home);
  await lab.start(home);
  assert.ok(tookMs <= 20_000, `it took ${tookMs} ms`);
});

test("the home disarms in time when its standby dies, and no keeper outlives the service", async () => {
  const { home, standby } = await untilProtected(lab, "data");
  froze = false;
  await lab.cut(standby, "both");
  await lab.powerOff(standby);
  await eventually(() => guardOf(lab, home) === undefined || undefined);
  assert.equal(froze, false);
  await lab.remove("db");
  await eventually(() => NODES.every((node) => keeperOf(lab, node) === undefined) || undefined);
});
