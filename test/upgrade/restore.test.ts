// A restored manager of this version keeps the newer tasks of a worker that runs the preceding release.

import assert from "node:assert/strict";
import { test } from "node:test";
import { eventually } from "../cluster/support/timeouts.ts";
import { DEMO } from "../cluster/support/network-probes.ts";
import {
  QUICK,
  assertApplies,
  assertUntouched,
  changeAfterBackup,
  running,
  startWithout,
} from "../cluster/support/restore-fixture.ts";
import { MixedLab } from "./support/mixed-lab.ts";
import { passphraseFlag } from "../cluster/support/passphrase.ts";

const mixed = await MixedLab.open({ name: "hold", managers: 1, workers: 1 });
const { lab } = mixed;
// The database waits until the former manager is down, which takes six heartbeat periods. With the lab's long period,
// that is as long as the test's time limit.
await mixed.earlier("m1", "swarm", "update", "--dispatcher-heartbeat", "5s");
const onManager = ["--name", "dead", "--constraint", "node.role==manager", ...QUICK, DEMO];
await mixed.earlier("m1", "service", "create", "-d", ...onManager);
const dead = await running(lab, "dead");
const scene = await changeAfterBackup(lab, (...words) => mixed.earlier("m1", ...words));

test("an older worker keeps its post-backup tasks after a restore, also when the manager restarts", async () => {
  await lab.powerOff("m1");
  await startWithout(lab, ["node", "manager", "agent"]);
  await lab.run("system", "restore", scene.backup, passphraseFlag(lab));
  await running(lab, "dead", dead);
  const listed = await lab.run("system", "restore", "--status");
  for (const { id } of [scene.db, scene.late]) assert.match(listed, new RegExp(`^${id} +\\S+ +w1 +running`, "m"));
  assert.doesNotMatch(listed, new RegExp(scene.same.id));
  await mixed.restart("m1");
  await eventually(async () => (await lab.tsswarm("m1", ["service", "logs", "same"])).code === 0 || undefined);
  await assertUntouched(lab, scene);
});

test("applying the backup stops them before their replacements start", async () => {
  await assertApplies(lab, scene);
  assert.equal((await running(lab, "again")).id, scene.again.id, "a task that was only restarted is adopted");
});
