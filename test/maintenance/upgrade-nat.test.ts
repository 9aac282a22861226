// Upgrades workers that are behind NAT, and rolls them back on request.

import { test } from "node:test";
import { UpgradeLab } from "./support/upgrade-lab.ts";

const cluster = await UpgradeLab.open({ name: "upnat", workers: 2, topology: "sites" });

test("workers behind NAT fetch the packages, upgrade and roll back under traffic", async (t) => {
  const checkTraffic = await cluster.startTraffic(t);
  cluster.assertExit(await cluster.upgrade({ revision: 2 }, "--force", await cluster.previous()), 0);
  await checkTraffic();
  await cluster.lab.run("system", "upgrade", "--rollback");
  await cluster.assertSettledAt(1);
  await checkTraffic();
});
