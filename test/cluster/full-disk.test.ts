// Removes objects on a manager whose state is on a real ext4 with no free blocks or inodes. The disk is refilled before
// every command, as a process that keeps writing would do.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { appendFileSync, mkdirSync, renameSync, rmSync, statSync, statfsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { isDiskFull } from "../../proto/base/disk-full.ts";
import { eventually } from "./support/timeouts.ts";
import { Scripts } from "./support/scripts.ts";
import { openTestLab } from "./support/test-lab.ts";

const IMAGE = "tsswarm/demo:1";
const lab = await openTestLab({ name: "full", workers: 0 });
const { api } = new Scripts(lab);
const { stateDir } = labNodePaths(lab.lab.name, "m1");
const filler = join(stateDir, "filler");
let fillers = 0;

function untilFull(write: () => void): void {
  try {
    for (;;) write();
  } catch (error) {
    if (!isDiskFull(error)) throw error;
  }
}

/** Repeats, because the daemon may still be deleting files for the last command. */
function fill(): void {
  const large = join(filler, "large");
  for (let tries = 0; tries < 100; tries++) {
    const { bavail, bsize, ffree } = statfsSync(stateDir);
    if (bavail === 0 && ffree === 0) return;
    untilFull(() => writeFileSync(join(filler, String(fillers++)), ""));
    spawnSync("fallocate", ["--offset", String(statSync(large).size), "--length", String(bavail * bsize), large]);
    untilFull(() => appendFileSync(large, Buffer.alloc(bsize)));
  }
  assert.fail("the disk cannot be filled");
}

function makeFiller(): void {
  mkdirSync(filler);
  writeFileSync(join(filler, "large"), "");
}

/** `line` is a CLI command or a Docker API call. */
async function onFullDisk(line: string): Promise<void> {
  fill();
  if (/^[A-Z]/.test(line)) await api.ok(line);
  else await lab.run(...line.split(" "));
}

async function names(line: string): Promise<readonly string[]> {
  return (await lab.run(...line.split(" "))).split("\n").filter(Boolean).sort();
}

async function moveStateToSmallDisk(): Promise<void> {
  const disk = join(lab.scratch, "disk");
  await lab.stop("m1");
  execFileSync("mkfs.ext4", ["-q", "-m0", "-b4096", "-N3000", disk, "300M"]);
  renameSync(stateDir, `${stateDir}.before`);
  mkdirSync(stateDir);
  execFileSync("mount", ["-o", "loop", disk, stateDir]);
  // The zeros in the manager's log are preallocated space.
  execFileSync("cp", ["-a", "--sparse=never", `${stateDir}.before/.`, stateDir]);
}

async function makeThings(): Promise<void> {
  await api.ok("POST /containers/create?name=base", { Image: IMAGE });
  for (const name of ["one", "two", "three", "four"]) {
    await api.ok("POST /volumes/create", { Name: name });
    await api.ok("POST /networks/create", { Name: name, Driver: "bridge" });
    await api.ok(`POST /commit?container=base&repo=${name}&comment=${name}`, {});
    await api.ok(`POST /containers/create?name=${name}`, { Image: IMAGE, Volumes: { "/data": {} } });
  }
  await api.ok("POST /images/one/tag?repo=alias");
  await api.ok("POST /networks/create", { Name: "wide", Driver: "overlay" });
  await lab.run("run", "-d", "--name", "busy", "--restart=always", "--network=one", "-p80", "-vone:/v", IMAGE);
  const context = join(lab.scratch, "context");
  mkdirSync(context);
  writeFileSync(join(context, "Dockerfile"), `FROM ${IMAGE}\nCOPY Dockerfile /\n`);
  await lab.run("build", "-q", "-t", "built", context);
  await lab.create("web", "--stop-grace-period=0s", "--mount=type=volume,src=two,dst=/v", IMAGE);
  await lab.untilRunning("web", 1);
}

test("containers, images, volumes and networks are removed and pruned on a completely full disk", async () => {
  await moveStateToSmallDisk();
  try {
    await lab.start("m1");
    // Fill the disk before the node has created any directory for the pruned objects.
    makeFiller();
    for (const line of ["system prune -f --volumes", "POST /build/prune"]) await onFullDisk(line);
    rmSync(filler, { recursive: true });

    await makeThings();
    makeFiller();
    for (const line of ["rmi alias", "rmi one", "DELETE /images/two"]) await onFullDisk(line);
    await lab.until((view) => view.nodes().find(({ description }) => description.diskNearlyFull));

    await lab.kill("m1");
    fill();
    await lab.start("m1");
    assert.deepEqual(await names("images --format {{.Repository}} --filter reference=*"), ["built", "four", "three"]);
    // The restarted manager must accept a change before any command has freed space.
    await onFullDisk("node update --label-add disk=full m1");
    for (const line of ["rm -f busy", "rm -v one", "DELETE /containers/two?v=1", "service rm web"])
      await onFullDisk(line);
    await eventually(async () => ((await names("ps -aq --filter name=web")).length === 0 ? true : undefined));
    for (const line of [
      ...["volume rm one", "DELETE /volumes/two", "network rm one", "DELETE /networks/two", "network rm wide"],
      ...["container prune -f", "POST /containers/prune", "POST /volumes/prune", "volume prune -af"],
      ...["network prune -f", "POST /networks/prune", "builder prune -af", "POST /build/prune"],
      ...["rmi three", "image prune -af", "POST /images/prune", "system prune -af --volumes"],
    ])
      await onFullDisk(line);

    await lab.kill("m1");
    rmSync(filler, { recursive: true });
    await lab.start("m1");
    for (const line of [
      "ps -aq",
      "images -q",
      "volume ls -q",
      "network ls -q --filter type=custom --filter driver=bridge",
    ])
      assert.deepEqual(await names(line), [], line);
  } finally {
    await lab.powerOff("m1");
    execFileSync("umount", ["--lazy", stateDir]);
  }
});
