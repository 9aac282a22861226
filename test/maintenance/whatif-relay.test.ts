// Compares predictions with the loss of the relay between w1 and w2, which are behind different NAT routers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Sites } from "../security/support/sites.ts";
import { Outages, outcomes } from "./support/whatif.ts";

const lab = await openTestLab({ name: "wirel", topology: "sites", workers: 4, heartbeatPeriodMs: 2_000 });
const outages = new Outages(lab);
const sites = new Sites(lab);

test("the sites lose each other with their only relay, and the predicted successor connects them", async () => {
  await lab.run("swarm", "update", "--encrypt-data-path");
  await lab.run("node", "update", "--relay", "w4");
  await sites.createNetwork();
  await sites.untilRelays("w1", "w2", ["w4"]);
  assert.deepEqual(outcomes(await outages.cut("w3")), ["degraded service eye-app"]);
  assert.equal(await sites.reaches("w1", "w2"), true);

  await lab.run("node", "update", "--relay", "m1");
  assert.equal((await outages.predict("w4")).find(({ Kind }) => Kind === "relay")?.Detail, "m1 takes over");
  await lab.run("node", "update", "--relay=false", "m1");
  assert.deepEqual(outcomes(await outages.cut("w4")), ["degraded service eye-app", "lost relay"]);
  assert.deepEqual([await sites.reaches("w1", "w2"), await sites.reaches("w1", "m1")], [false, true]);
  await lab.run("node", "update", "--relay", "m1");
  await sites.untilConnected(["w1", "w2"]);
});
