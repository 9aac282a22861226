// Uploads, backups and a standby in a cluster whose disks fill up. Each such node's state is on an ext4 of its own.

import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, renameSync, rmSync, statfsSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { Project } from "../compose/support/project.ts";
import { FAILOVER_OPTIONS, untilProtected } from "./support/protection.ts";

const lab = await openTestLab({ name: "fullnodes", managers: 3, workers: 2 });
const SMALL = ["m1", "w1", "w2"];
const IMAGE = "tsswarm/demo:1";
const run = (line: string): Promise<string> => lab.run(...line.split(" "));
const dirOf = (node: string): string => labNodePaths(lab.lab.name, node).stateDir;
const free = (node: string): void => rmSync(`${dirOf(node)}/filler`);

async function moveToSmallDisk(node: string): Promise<void> {
  const [dir, disk] = [dirOf(node), `${lab.scratch}/${node}`];
  await lab.powerOff(node);
  execFileSync("mkfs.ext4", ["-q", "-m0", "-b4096", disk, "1200M"]);
  renameSync(dir, `${dir}.before`);
  mkdirSync(dir);
  execFileSync("mount", ["-o", "loop", disk, dir]);
  // The zeros in a manager's log are preallocated space.
  execFileSync("cp", ["-a", "--sparse=never", `${dir}.before/.`, dir]);
  await lab.start(node);
}

function fill(node: string): void {
  spawnSync("sh", ["-c", 'fallocate --length 2G "$0"; head -c 200M /dev/zero >> "$0"', `${dirOf(node)}/filler`]);
  assert.equal(statfsSync(dirOf(node)).bavail, 0);
}

async function uploads(): Promise<void> {
  const file = (service: object): string => {
    const deploy = { placement: { constraints: ["node.hostname==m3"] } };
    return JSON.stringify({ services: { web: { ...service, deploy, volumes: ["./conf:/conf:ro"] } } });
  };
  const project = new Project(lab, "shop", { "compose.yml": file({ image: IMAGE }), conf: "local\n" });
  fill("m1");
  await project.run("up");
  assert.equal(await project.exec("web", "cat /conf"), "local\n");

  await project.useDeployer();
  await project.preferManager("m1");
  project.write({ conf: "remote\n" });
  assert.match(await project.run("up"), /using tcp:.* The upload to tcp:.* failed: .*space/);
  assert.equal(await project.exec("web", "cat /conf"), "remote\n");

  const Dockerfile = `FROM ${IMAGE}\nCOPY conf /built\n`;
  project.write({ "compose.yml": file({ build: "." }), Dockerfile });
  assert.match(await project.run("up"), /using tcp:.* The upload to tcp:.* failed: .*space/);
  assert.equal(await project.exec("web", "cat /built"), "remote\n");
  free("m1");

  project.write({ Dockerfile: `${Dockerfile}RUN sleep 4.321 && echo again > /built\n` });
  const deployed = project.run("up");
  await eventually(() => spawnSync("pgrep", ["-fx", "sleep 4.321"]).status === 0 || undefined);
  await lab.kill("m1");
  assert.match(await deployed.finally(() => lab.start("m1")), /using tcp:.* The upload to tcp:.* failed/);
  assert.equal(await project.exec("web", "cat /built"), "again\n");
}

async function backups(): Promise<void> {
  const { home } = await untilProtected(lab, "data");
  await run(`service create --name files --constraint node.hostname==${home} --mount src=plain,dst=/d ${IMAGE}`);
  await run("exec files.1 touch /d/saved");
  mkdirSync(`${lab.scratch}/repository`);
  writeFileSync(`${lab.scratch}/passphrase`, "hush");
  await run(`volume destination add far ${lab.scratch}/repository --passphrase-file ${lab.scratch}/passphrase`);
  fill(home);
  await run("volume backup data");
  await run("volume backup plain");
  free(home);
}

async function fullStandby(): Promise<void> {
  const { home, standby } = await untilProtected(lab, "data");
  const { id } = await running(lab, "db");
  fill(standby);
  const problem = await lab.until(
    (view) => view.volumes("data").find((copy) => copy.protection)?.protection?.problem || undefined,
  );
  assert.match(problem, new RegExp(`the disk of its standby ${standby} is full`));
  assert.match((await lab.tsswarm("m1", ["whatif", "--down", home])).stdout, /LOST .*the disk of its standby/);
  await run("exec db.1 touch /data/later");
  free(standby);
  assert.deepEqual(await untilProtected(lab, "data"), { home, standby });
  assert.equal((await running(lab, "db")).id, id);
}

test("a cluster with full disks", async (t) => {
  t.after(async () => {
    for (const node of SMALL) {
      await lab.powerOff(node);
      spawnSync("umount", ["--lazy", dirOf(node)]);
    }
  });
  await Promise.all(SMALL.map(moveToSmallDisk));
  const mount = `src=data,dst=/data,volume-opt=size=128m,${FAILOVER_OPTIONS}`;
  await run(`service create --name db --constraint node.role==worker --mount ${mount} ${IMAGE}`);
  await t.test("files and builds go to another manager", uploads);
  await t.test("a home backs up a volume with a size, and a plain one that is in use", backups);
  await t.test("a standby is named as the reason until it has space again", fullStandby);
});
