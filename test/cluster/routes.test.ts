// A route works on every node of a cluster that publishes no port, and loses no request in an update or while daemons
// restart. test/http/table.test.ts has the other cases.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "./support/test-lab.ts";
import { Traffic, untilUpdated } from "./support/traffic.ts";

const lab = await openTestLab({ name: "routes", workers: 1, heartbeatPeriodMs: 60_000 });
/** A task that is killed finishes no request by itself. */
const SERVICE = [
  ...["--name=web", "--replicas=2", "--route=shop.test:80", "--stop-signal=SIGKILL", "--update-monitor=0s"],
  ...["--health-cmd=wget -qO- http://127.0.0.1/health", "--health-interval=300ms", "--health-retries=100"],
];

test("both routers answer without a failure through a rolling update and daemon restarts", async (t) => {
  await lab.run("service", "create", ...SERVICE, "tsswarm/demo:1");
  const clients = ["m1", "w1"].map((node) => Traffic.toRoute(lab, { node, host: "shop.test" }));
  t.after(() => clients.forEach((each) => each.stop()));
  const versions = (): Promise<readonly string[]> =>
    Promise.all(clients.map(async (each) => (await each.check()).join()));
  assert.deepEqual(await versions(), ["1", "1"]);

  // The update begins while w1's HAProxy has no daemon to tell it.
  await lab.kill("w1");
  await lab.run("service", "update", "-d", "--image=tsswarm/demo:2", "web");
  await versions();
  await lab.start("w1");
  await untilUpdated(lab, "web");
  assert.deepEqual(await versions(), ["2", "2"]);

  await lab.stop("m1");
  assert.deepEqual(await versions(), ["2", "2"]);
  await lab.start("m1");
  await lab.run("service", "scale", "-d", "web=1");
  await untilUpdated(lab, "web");
  assert.deepEqual(await versions(), ["2", "2"]);
});
