// An idle routed service stops, and the next request is answered by a new task. test/http/autoscale.test.ts has the
// other cases of autoscaling.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "zero", workers: 1, heartbeatPeriodMs: 60_000 });
const SERVICE = [
  ...["--name=web", "--route=shop.test:80", "--autoscale=min=0,max=1,idle=3s", "--update-monitor=0s"],
  ...["--health-cmd=wget -qO- http://127.0.0.1/health", "--health-interval=300ms", "--health-retries=100"],
];

test("an idle service stops, and a request to either router starts it again", async () => {
  await lab.run("service", "create", ...SERVICE, "tsswarm/demo:1");
  for (const node of ["w1", "m1"]) {
    await lab.untilRunning("web", 0);
    assert.equal(await lab.run("service", "ls", "--format={{.Replicas}}"), "0/0\n");
    assert.match(await lab.run("why", "web"), /stopped until the next request\n.*no requests for 3s/);
    const url = `http://${lab.address(node)}/`;
    const { code, stderr } = await lab.on(node, ["curl", "-sSf", "--max-time", "60", "-H", "Host: shop.test", url]);
    assert.equal(code, 0, stderr);
  }
  const events = await lab.run("events", "--since=1h", "--until=0s", "--filter=type=autoscale", "--format={{.Action}}");
  assert.deepEqual(events.split("\n").slice(0, 4), ["scaled_down", "scaled_up", "scaled_down", "scaled_up"]);
  assert.equal(await lab.run("service", "history", "-q", "web"), "1\n");
});
