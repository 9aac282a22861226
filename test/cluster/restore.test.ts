// Restores a backup that is older than the tasks on the nodes. They keep running and serving until the operator applies
// it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { DEMO } from "./support/network-probes.ts";
import {
  QUICK,
  assertApplies,
  assertUntouched,
  changeAfterBackup,
  isAlive,
  running,
  startWithout,
  untilLateAnswers,
} from "./support/restore-fixture.ts";
import { openTestLab } from "./support/test-lab.ts";
import { passphraseFlag } from "./support/passphrase.ts";

const lab = await openTestLab({ name: "hold", workers: 1 });
for (const name of ["own", "dead"]) await lab.create(name, "--constraint", "node.role==manager", ...QUICK, DEMO);
const [saved, dead] = [await running(lab, "own"), await running(lab, "dead")];
const scene = await changeAfterBackup(lab, (...words) => lab.run(...words));
await lab.run("service", "update", "-d", "--env-add", "V=2", "own");
const own = await running(lab, "own", saved);

test("a restore keeps and lists the tasks that differ, adopts a restarted one, and fills an empty slot", async () => {
  await lab.kill("m1");
  assert.ok(dead.status.container !== undefined);
  process.kill(dead.status.container.pid, "SIGKILL");
  await startWithout(lab, ["node", "manager"]);
  assert.match(
    await lab.run("system", "restore", scene.backup, passphraseFlag(lab)),
    /run 'tsswarm system restore --apply'/,
  );
  await running(lab, "dead", dead);
  const listed = await lab.run("system", "restore", "--status");
  assert.match(listed, new RegExp(`^${scene.db.id} +db\\.1 +w1 +running +differs in env$`, "m"));
  assert.match(listed, new RegExp(`^${own.id} +own\\.1 +m1 +running +differs in env$`, "m"));
  assert.match(listed, new RegExp(`^${scene.late.id} +late\\.1 +w1 +running +its service is not in the backup$`, "m"));
  assert.doesNotMatch(listed, /again|same|dead/);
  assert.equal((await lab.untilRunning("again", 1))[0]?.id, scene.again.id);
  await untilLateAnswers(lab, "m1");
  await assertUntouched(lab, scene);
  assert.ok(isAlive(own));
});

test("the hold is shown and survives daemon restarts", async () => {
  for (const node of ["m1", "w1"]) {
    await lab.kill(node);
    await lab.start(node);
  }
  await lab.create("probe", "--constraint", "node.hostname==w1", ...QUICK, DEMO);
  await running(lab, "probe");
  await assertUntouched(lab, scene);
  assert.match(await lab.run("why", "db"), /restore --apply/);
  assert.match((await lab.tsswarm("m1", ["node", "ls"])).stderr, /a restored backup is not applied yet/);
});

test("one command applies the backup", async () => {
  await assertApplies(lab, scene);
  assert.deepEqual([own, scene.again].map(isAlive), [false, true]);
  await running(lab, "own", own);
});
