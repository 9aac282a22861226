// Readiness checks, manager replacement, upgrades and reboots beside 0.3.0: its nodes are named, and never act.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DEMO } from "../../cluster/support/network-probes.ts";
import { bound } from "../../cluster/support/timeouts.ts";
import { buildArchive } from "../../maintenance/support/packages.ts";
import { MixedLab } from "../support/mixed-lab.ts";

const mixed = await MixedLab.open({ name: "mnt", release: "0.3.0", managers: 1, workers: 1 });
const { lab } = mixed;
const current = (line: string): Promise<string> => mixed.current("m1", ...line.split(" "));
const earlier = (line: string): Promise<string> => mixed.earlier("m1", ...line.split(" "));
const UPGRADE = `system upgrade --no-backup --force ${await buildArchive(lab.lab, 2)}`;
const SETTINGS = [
  "--managers=3 --manager-constraint-add=node.labels.trusted==true",
  "--reboot-window=03:00-03:01",
  "--cluster-check",
  "--heartbeat-url=http://127.0.0.1:9/",
];

test("a 0.3.0 manager drops no setting, and each command asks for an upgrade", async () => {
  const commands = ["whatif --each", "doctor --cluster", "node reboot --all", UPGRADE];
  for (const line of [...commands, ...SETTINGS.map((flags) => `swarm update ${flags}`)])
    await assert.rejects(current(line), /upgrade/i, line);
  await assert.rejects(current("migrate plan"), /m1: its tsswarm is older than 0\.4\.0/);
});

test("a 0.3.0 worker is predicted, but is not checked, upgraded, rebooted or migrated", async () => {
  await earlier(`service create -q --name=web --constraint=node.role==worker --no-resolve-image ${DEMO}`);
  await mixed.upgrade("m1");
  await lab.untilRunning("web", 1);
  await assert.rejects(current("whatif --down=w1"), /LOST +web/);
  await assert.rejects(current("doctor --cluster"), /UNKNOWN +unchecked\/old-node\/w1.*WARNING +mixed-versions/s);
  await assert.rejects(current(UPGRADE), /node w1 is too old for managed upgrades/);
  await assert.rejects(current("node reboot w1"), /its daemon is too old/);
  await assert.rejects(current("migrate plan"), /w1: its tsswarm is older than 0\.4\.0/);
});

test("the 0.3.0 CLI keeps the settings", async () => {
  await current(`swarm update ${SETTINGS.join(" ")}`);
  const { spec } = await lab.control.getCluster({}, { signal: bound() });
  await earlier("swarm update --task-history-limit=2");
  assert.deepEqual((await lab.control.getCluster({}, { signal: bound() })).spec, { ...spec, taskHistoryLimit: 2 });
  const { stdout } = await lab.tsswarm("m1", ["doctor", "--cluster"]);
  assert.match(stdout, /no-webhook/);
  assert.doesNotMatch(stdout, /no-heartbeat|no-daily-check/);
});
