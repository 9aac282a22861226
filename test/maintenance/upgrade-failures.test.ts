// Installs packages that crash or cannot lead in a cluster with three managers, and cuts the power during a trial.

import assert from "node:assert/strict";
import { test } from "node:test";
import { HostReport_Progress } from "../../proto/gen/maintenance.ts";
import { CANNOT_LEAD } from "./support/packages.ts";
import { UpgradeLab } from "./support/upgrade-lab.ts";

const cluster = await UpgradeLab.open({ name: "upfail", managers: 3, workers: 1 });
const { hosts, lab } = cluster;

test("a node whose daemon crashes goes back by itself", async (t) => {
  const checkTraffic = await cluster.startTraffic(t);
  const patch = "sed -i '2i exit 1' deploy/bin/tsswarmd";
  cluster.assertExit(
    await cluster.upgrade({ revision: 2, patch }, await cluster.previous()),
    /w1: .*the daemon failed to start/,
  );
  await cluster.assertSettledAt(1);
  await checkTraffic();
});

test("a package that cannot lead is rolled back at its first manager", async (t) => {
  const checkTraffic = await cluster.startTraffic(t);
  cluster.assertExit(
    await cluster.upgrade({ revision: 3, patch: CANNOT_LEAD }, "--force", "--timeout=90s"),
    /m2: it could not lead/,
  );
  await cluster.assertSettledAt(1);
  await checkTraffic();
});

test("a prune keeps the packages, and a node that loses power during its trial goes back", async () => {
  const upgrade = cluster.upgrade({ revision: 4 }, "--force", "--monitor=20s");
  await lab.until((view) => view.node("w1")?.host?.progress === HostReport_Progress.VERIFIED || undefined);
  const { stderr, stdout } = await lab.tsswarm("m1", ["image", "prune", "--all", "--force"]);
  assert.match(stdout + stderr, /Kept image tsswarm-package:.*the running upgrade needs it/);
  await hosts.powerCycle("w1");
  cluster.assertExit(await upgrade, /rolled back.*w1/);
  await cluster.assertSettledAt(1);
});
