// Errors name the managers whose full disks block the cluster. Each manager's state is on a real ext4 of its own.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, renameSync, rmSync, statfsSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "./support/test-lab.ts";
import { untilPasses } from "../support/time/until-passes.ts";

const lab = await openTestLab({ name: "fullmgr", managers: 3, workers: 0 });
const mounted = new Set<string>();
const dirOf = (node: string): string => labNodePaths(lab.lab.name, node).stateDir;
const filler = (node: string): string => join(dirOf(node), "filler");
let changes = 0;

function moveToSmallDisk(node: string): void {
  const [dir, disk] = [dirOf(node), join(lab.scratch, node)];
  execFileSync("mkfs.ext4", ["-q", "-m0", "-b4096", disk, "200M"]);
  renameSync(dir, `${dir}.before`);
  mkdirSync(dir);
  execFileSync("mount", ["-o", "loop", disk, dir]);
  mounted.add(node);
  execFileSync("cp", ["-a", "--sparse=never", `${dir}.before/.`, dir]);
}

/** A running manager has preallocated space, which it releases when it stops. */
async function restartOnFullDisk(node: string): Promise<void> {
  await lab.stop(node);
  if (!mounted.has(node)) moveToSmallDisk(node);
  spawnSync("sh", ["-c", 'fallocate --length 1G "$0"; head -c 200M /dev/zero >> "$0"', filler(node)]);
  assert.equal(statfsSync(dirOf(node)).bavail, 0);
  await lab.start(node);
}

const change = (): string[] => ["node", "update", "--label-add", `change=${changes++}`, "m1"];

async function failsWith(node: string, words: readonly string[], message: RegExp): Promise<void> {
  await untilPasses(async () => {
    const { code, stderr } = await lab.tsswarm(node, words);
    assert.match(stderr, message);
    assert.equal(code, 1);
  });
}

async function recovers(...nodes: readonly string[]): Promise<void> {
  for (const node of nodes) rmSync(filler(node));
  await untilPasses(async () => {
    await lab.run(...change());
  });
}

test("full disks are named until space is freed", async (t) => {
  t.after(async () => {
    for (const node of mounted) {
      await lab.powerOff(node);
      execFileSync("umount", ["--lazy", dirOf(node)]);
    }
  });

  await t.test("one of three blocks nothing", async () => {
    await restartOnFullDisk("m2");
    await lab.run(...change());
  });

  await t.test("it does not count as a spare", async () => {
    await untilPasses(async () => {
      assert.match((await lab.tsswarm("m1", ["whatif", "--down", "m3"])).stdout, /^LOST +quorum.*its disk is full/m);
    });
    await failsWith("m1", ["node", "demote", "m3"], /loss of quorum.*the disk is full on m2/);
    assert.match((await lab.tsswarm("m1", ["status"])).stdout, /Manager disk full.* m2/);
  });

  await t.test("a majority, through a healthy manager and a full one", async () => {
    await restartOnFullDisk("m3");
    await failsWith("m1", change(), /the disk is full on \S+(,| and) \S+, so free space there/);
    await lab.kill("m1");
    await lab.start("m1");
    await Promise.all([
      failsWith("m1", ["service", "ls"], /has no leader: 3 of 3 .* the disk is full on m[23] and m[23], so free/),
      failsWith("m2", ["service", "ls"], /has no leader.* its disk is full: .*; the disk is full on m3, so free/),
    ]);
    await recovers("m2", "m3");
  });

  await t.test("the only manager", async () => {
    await lab.run("node", "demote", "m2", "m3");
    await untilPasses(async () =>
      assert.equal((await lab.run("node", "ls", "--format", "{{.ManagerStatus}}")).trim(), "Leader"),
    );
    await restartOnFullDisk("m1");
    await failsWith("m1", ["service", "ls"], /has no leader.* its disk is full: .*\/manager/);
    await recovers("m1");
  });
});
