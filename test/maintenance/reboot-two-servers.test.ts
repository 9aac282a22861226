// The only manager reboots last, when the tasks and the volume of its only worker have gathered on it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Traffic } from "../cluster/support/traffic.ts";
import { untilPasses } from "../support/time/until-passes.ts";
import { SERVER, openHostLab } from "./support/host-lab.ts";

const { hosts, lab } = await openHostLab({ name: "roll2", managers: 1, workers: 1 });
const DEMO = "tsswarm/demo:1";

test("both nodes reboot, and the manager hands over its tasks and its volume", async (t) => {
  const mount = "--mount=source=data,target=/data,volume-opt=size=256m,volume-opt=replicas=2";
  await lab.run("node", "update", "--availability=pause", "m1");
  await lab.create("db", mount, DEMO);
  await lab.untilRunning("db", 1);
  await lab.run("node", "update", "--availability=active", "m1");
  await lab.create("web", "--replicas=2", "--publish=8080:80", ...SERVER);
  await lab.untilRunning("web", 2);
  await lab.run("exec", "db.1", "sh", "-c", "echo kept > /data/row");
  const reboot = (...flags: readonly string[]) => lab.run("node", "reboot", "--all", "--force", ...flags);
  await untilPasses(async () => assert.match(await reboot("--plan"), /^w1 +no +short pause of db.*^m1 +yes +quorum/ms));

  await reboot("--allow-downtime", "--monitor=1s", "--detach");
  const status = () => lab.run("node", "reboot", "--status");
  await untilPasses(async () => assert.match(await status(), /^w1 +done/m));
  const traffic = Traffic.fromNode(lab, { node: "w1", url: "http://127.0.0.1:8080/" });
  t.after(() => traffic.stop());
  await untilPasses(async () => assert.match(await status(), /^m1 +done/m));
  await traffic.check();
  assert.deepEqual(hosts.reboots, ["w1", "m1"]);
  assert.equal(await lab.run("exec", "db.1", "cat", "/data/row"), "kept\n");
});
