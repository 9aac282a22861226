// Compares predictions with the loss of both routers, one of which has the only copy of an image.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DEMO } from "../cluster/support/network-probes.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { Sites } from "../security/support/sites.ts";
import { Outages, outcomes } from "./support/whatif.ts";

const lab = await openTestLab({ name: "wirou", workers: 2, heartbeatPeriodMs: 2_000 });
const outages = new Outages(lab);
const BLOCK_TRANSFERS =
  "table ip blocked { chain input { type filter hook input priority -200; tcp dport { 7946, 7947 } drop; }; }";

/** The nodes that serve the route. */
async function routers(): Promise<string> {
  const serving = lab.lab.nodes.map(async ({ address, name }) => {
    const { code } = await lab.on("m1", [
      "curl",
      "-sf",
      "--noproxy",
      "*",
      "-m",
      "3",
      "-H",
      "Host: web.test",
      `http://${address}/`,
    ]);
    return code === 0 ? [name] : [];
  });
  return (await Promise.all(serving)).flat().join();
}

test("one router remains, and a service whose image could not be copied starts nowhere else", async () => {
  await lab.run("swarm", "update", "--router-constraint-add=node.role==worker");
  await outages.start("web", 1, `--constraint=node.role==manager --route=web.test:80 ${DEMO}`);
  assert.equal((await lab.on("w1", ["nft", BLOCK_TRANSFERS])).code, 0);
  const image = await new Sites(lab).buildImage("w1", "rare");
  await lab.run("node", "update", "--availability=pause", "w2");
  await outages.start("app", 1, `--constraint=node.role==worker ${image} /busybox httpd -f`);
  await outages.start("common", 1, `--constraint=node.role==worker ${DEMO}`);
  await lab.run("node", "update", "--availability=active", "w2");
  await eventually(async () => (await routers()) === "w1,w2" || undefined);

  assert.match(
    outcomes(await outages.cut("w1")).join(),
    /^degraded routes,lost image rare[^,]*,lost service app,recovers service common$/,
  );
  assert.equal(await routers(), "w2");
  await lab.until((view) =>
    view.tasks("app").find(({ nodeId, status }) => nodeId === view.node("w2")?.id && status.error.includes("rare")),
  );
});

test("no node serves the route without the last router, although its service runs", async () => {
  assert.deepEqual(outcomes(await outages.cut("w2")), ["lost routes", "lost service common"]);
  assert.equal(await routers(), "");
});
