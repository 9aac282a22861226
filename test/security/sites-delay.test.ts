// Tests a cluster whose sites are 50 ms away from the managers in each direction.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Sites, sitesSuite } from "./support/sites.ts";

const lab = await openTestLab({ name: "delay", topology: "sites", workers: 3, delayMs: 50 });

test("the uplinks are delayed", async () => {
  const { stdout } = await lab.on("w1", ["busybox", "ping", "-c", "1", lab.address("m1")]);
  assert.ok(Number(/time=([\d.]+)/.exec(stdout)?.[1]) >= 98, stdout);
});

sitesSuite(lab, new Sites(lab));
