// An upgrade and a rolling reboot neither freeze a volume with automatic failover nor make it fail over.

import assert from "node:assert/strict";
import { test } from "node:test";
import { running } from "../cluster/support/restore-fixture.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { FAILOVER_OPTIONS, isFrozen, untilProtected } from "../volumes/support/protection.ts";
import { UpgradeLab } from "./support/upgrade-lab.ts";

const cluster = await UpgradeLab.open({ name: "lease", managers: 3, workers: 0 });
const { hosts, lab } = cluster;
const NODES = ["m1", "m2", "m3"];
/** A task's last write is the first that a failover would lose. */
const WRITER = 'trap "echo stop >> /data/log; exit" TERM; echo start >> /data/log; sleep 9999 & wait';

test("the volume loses nothing, and is protected again after each", async (t) => {
  let froze = false;
  const watch = setInterval(() => (froze ||= NODES.some((node) => isFrozen(lab, node))), 200);
  t.after(() => clearInterval(watch));
  const mount = `--mount=source=data,target=/data,volume-opt=size=256m,${FAILOVER_OPTIONS}`;
  await lab.create("db", mount, "tsswarm/demo:1", "sh", "-c", WRITER);
  const { id } = await running(lab, "db");
  const pair = await untilProtected(lab, "data");

  cluster.assertExit(await cluster.upgrade({ revision: 2 }, await cluster.previous()), 0);
  await lab.run("system", "upgrade", "--finish");
  assert.deepEqual([await untilProtected(lab, "data"), (await running(lab, "db")).id], [pair, id]);

  for (const node of NODES) hosts.requireReboot(node);
  await lab.run("node", "reboot", ...NODES, "--monitor=1s", "--detach");
  let status = "";
  const isDone = async () => {
    status = (await lab.tsswarm("m1", ["node", "reboot", "--status"])).stdout;
    return status.match(/ done/g)?.length === NODES.length || undefined;
  };
  await eventually(isDone, () => status, { stepMs: 2_000, boundMs: 360_000 });
  await untilProtected(lab, "data");
  assert.match(await lab.run("exec", "db.1", "cat", "/data/log"), /^(start\nstop\n)+start\n$/);
  const failedOver = await lab.until((view) => view.volumes("data").some((copy) => copy.lostWrites));
  assert.deepEqual({ failedOver, froze }, { failedOver: false, froze: false });
});
