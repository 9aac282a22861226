// Tests one cluster across sites: w1 and w3 behind one NAT router, w2 behind another, and w4 with a public address.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Sites, sitesSuite } from "./support/sites.ts";

const lab = await openTestLab({ name: "sites", topology: "sites", workers: 4 });
const sites = new Sites(lab);

test("without the tunnel, a transfer from a worker behind NAT fails with the fix", async () => {
  const image = await sites.buildImage("w2", "early");
  await lab.create("early", "--constraint=node.hostname==w1", "--restart-condition=none", image, "/busybox");
  const error = await lab.until((view) => view.tasks("early").find(({ status }) => status.error !== "")?.status.error);
  assert.match(error, /w2 (is|seems to be) behind NAT.*tsswarm swarm update --encrypt-data-path/);
  await lab.remove("early");
});

sitesSuite(lab, sites);

test("only traffic between sites passes the relay, which is a manager", async () => {
  assert.deepEqual(await sites.relaysOf("w1", "w2"), ["m1"]);
  await sites.untilRelays("w1", "w3", []);
  await sites.untilRelays("w4", "w2", []);
  assert.deepEqual(await sites.relaysOf("m1", "w4"), []);
});
