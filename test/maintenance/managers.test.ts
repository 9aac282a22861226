// `swarm update --managers` replaces a manager that loses power.

import assert from "node:assert/strict";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { untilMembers, untilPrints } from "./support/managers.ts";

const lab = await openTestLab({ name: "keep", managers: 3, workers: 1, heartbeatPeriodMs: 1_000 });

test("a dead manager is replaced once a worker qualifies, and returns as a worker", async () => {
  await lab.run(
    "swarm",
    "update",
    "--managers=3",
    "--manager-constraint-add=node.labels.trusted==true",
    "--manager-replace-after=1s",
  );
  await lab.powerOff("m3");
  await untilPrints(lab, ["m1", "info"], /Status: +manager m3 is down, but no worker meets node.labels.trusted==true/);
  await lab.run("node", "update", "--label-add", "trusted=true", "w1");
  await untilMembers(lab, "m1 m2 w1");
  await untilPrints(lab, ["w1", "alert", "ls", "--format=json"], /w1 was promoted to replace m3.*swarm ca --rotate/);
  assert.match(await lab.run("events", "--since", "10m", "--until", "0s"), /replacement.new=completed/);
  await lab.start("m3");
  await untilPrints(lab, ["m3", "info"], /Is Manager: +false/);
  await untilPrints(lab, ["w1", "node", "ls", "--format={{.Hostname}} {{.Status}} {{.ManagerStatus}}."], /m3 Ready \./);
});
