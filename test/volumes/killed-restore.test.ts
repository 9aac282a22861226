// The node or the leader dies just as a restore replaces the data. Whatever the restore then reports must be true.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { VolumeRestore_Phase as Phase } from "../../proto/gen/backups.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "killed", workers: 1 });
const run = (line: string): Promise<string> => lab.run(...line.split(" "));

async function untilPhase(ref: string, phases: readonly Phase[]): Promise<Phase> {
  for await (const { restore } of lab.control.watchBackup({ ref }, { signal: bound() }))
    if (restore !== undefined && phases.includes(restore.phase)) return restore.phase;
  assert.fail("the watch ended early");
}

/** Returns the restore's ID once the node has been told to install it. */
async function installing(): Promise<string> {
  await run("exec db.1 touch /d/later");
  const request = { volume: "data", backupRef: "", destination: "", target: "", nodeRef: "" };
  const { restore } = await lab.control.restoreVolume({ ...request, overwrite: true, stop: true }, { signal: bound() });
  assert.ok(restore !== undefined);
  await untilPhase(restore.id, [Phase.INSTALLING]);
  return restore.id;
}

async function checkOutcome(id: string): Promise<void> {
  await lab.untilRunning("db", 1);
  const phase = await untilPhase(id, [Phase.COMPLETE, Phase.FAILED]);
  assert.equal(await run("exec db.1 ls /d"), phase === Phase.COMPLETE ? "saved\n" : "later\nsaved\n");
  assert.doesNotMatch(await run("volume operations"), /data/);
}

mkdirSync(`${lab.scratch}/disk`);
writeFileSync(`${lab.scratch}/passphrase`, "correct horse\n");
await run(`volume destination add disk ${lab.scratch}/disk --passphrase-file ${lab.scratch}/passphrase`);
const FLAGS = "--stop-grace-period 100ms --constraint node.role==worker --mount src=data,dst=/d";
await run(`service create -q --name db ${FLAGS} tsswarm/demo:1`);
await run("exec db.1 touch /d/saved");
await run("volume backup data");

for (const [role, node] of Object.entries({ node: "w1", leader: "m1" }))
  test(`the data matches the result after the ${role} crashes`, async () => {
    const id = await installing();
    await lab.kill(node);
    await lab.start(node);
    await checkOutcome(id);
  });

test("the data matches the result after the node has been down", async () => {
  const id = await installing();
  await lab.powerOff("w1");
  await lab.until((view) => view.node("w1")?.status.state === NodeStatus_State.DOWN || undefined);
  await lab.start("w1");
  await checkOutcome(id);
});
