// Project files through a manager's power failure, and a restore from a repository after the loss of every node.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { Project } from "../compose/support/project.ts";

const lab = await openTestLab({ name: "pfloss", managers: 3, workers: 1 });
const project = new Project(lab, "shop", {
  "compose.yml": `
services:
  web:
    image: tsswarm/demo:1
    read_only: true
    stop_grace_period: 0s
    volumes: ["./conf:/conf:ro", "./extra:/conf/extra:ro", "./state.json:/etc/state.json:ro"]
    deploy:
      placement: { constraints: [node.role==worker] }
      update_config: { monitor: 1s }
      rollback_config: { monitor: 1s }`,
  "conf/run": { text: "#!/bin/sh\necho one", mode: 0o755 },
  extra: { text: "extra\n", mode: 0o600, owner: 501 },
  "state.json": "new\n",
});
const version = async (): Promise<string> => (await project.exec("web", "/conf/run")).trim();
const storedOn = async (node: string): Promise<number> =>
  (await lab.tsswarm(node, ["image", "ls", "-q", "-f", "dangling=true"])).stdout.split("\n").length - 1;

await project.run("up");

test("an edit survives the manager that received it, and a rollback restores the content after a prune", async () => {
  await lab.stop("w1");
  project.write({ "conf/run": "#!/bin/sh\necho two" });
  await project.run("up", "--detach");
  await lab.powerOff("m1");
  lab.entryNode = "m2";
  await lab.start("w1");
  await lab.run("stack", "wait", "shop");
  assert.equal(await version(), "two");
  const tasks = await project.taskIds("web");
  await new Project(lab, "shop", { "state.json": "new\n" }).run("up");
  assert.deepEqual(await project.taskIds("web"), tasks);
  for (const node of ["m2", "m3", "w1"]) assert.equal((await lab.tsswarm(node, ["image", "prune", "-f"])).code, 0);
  await lab.run("service", "rollback", "shop_web");
  assert.equal(await version(), "one");
});

test("a backup of the state restores them, and a prune removes them once the stack is gone", async () => {
  const [disk, passphrase] = [`${lab.scratch}/disk`, `${lab.scratch}/passphrase`];
  await lab.start("m1");
  mkdirSync(disk);
  writeFileSync(passphrase, "correct horse\n");
  await lab.run("volume", "destination", "add", "disk", disk, "--passphrase-file", passphrase);
  await lab.run("volume", "backup", "--cluster-state");
  await Promise.all([lab.powerOff("m1"), lab.powerOff("m3")]);
  await lab.replaceHosts(["m2", "w1"]);
  await lab.run("system", "restore", "--apply", "--from", disk, "--passphrase-file", passphrase);
  await lab.run("node", "rm", "--force", "m1", "m3", "w1");
  await lab.run("service", "update", "--constraint-rm", "node.role==worker", "shop_web");
  assert.equal(await version(), "one");
  assert.equal(await storedOn("m2"), 4);
  await lab.run("stack", "rm", "shop");
  await lab.run("trash", "purge", "--yes", "shop");
  await lab.run("image", "prune", "-f");
  assert.equal(await storedOn("m2"), 0);
});
