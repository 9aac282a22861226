// Upgrades a cluster under traffic, with the real CLI and installer script.

import { test } from "node:test";
import { UpgradeLab } from "./support/upgrade-lab.ts";

const cluster = await UpgradeLab.open({ name: "upgrad", workers: 1 });

test("a package that cannot start containers on the last node is rolled back on all", async (t) => {
  const checkTraffic = await cluster.startTraffic(t);
  const patch = "case $PWD in */m1/*) ln -sf /bin/false dist/build/tsswarm-shim ;; esac";
  cluster.assertExit(
    await cluster.upgrade({ revision: 2, patch }, "--force", await cluster.previous()),
    /m1: .*a test container failed/,
  );
  await cluster.assertSettledAt(1);
  await checkTraffic();
});

test("a good package is installed on every node, and finished", async (t) => {
  const checkTraffic = await cluster.startTraffic(t);
  cluster.assertExit(await cluster.upgrade({ revision: 3 }), 0);
  await cluster.lab.run("system", "upgrade", "--finish");
  await cluster.assertSettledAt(3);
  await checkTraffic();
});
