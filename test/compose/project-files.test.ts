// Project files through updates, rollbacks, pruning, the loss of a manager and the loss of every node.

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import { Project } from "./support/project.ts";

interface Inspected {
  readonly Spec: { TaskTemplate: { ContainerSpec: { Mounts: object[] } } };
  readonly Version: { Index: number };
}

const lab = await openTestLab({ name: "pfiles", managers: 3, workers: 1 });
const project = new Project(lab, "shop", {
  "compose.yml": `
services:
  web:
    image: tsswarm/demo:1
    read_only: true
    stop_grace_period: 0s
    volumes: ["./conf:/conf:ro", "./extra:/conf/extra:ro", "./state.json:/etc/state.json"]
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

test("a deployer's files stay mounted through Docker's API and in a user namespace, with a copy for each task", async () => {
  await project.useDeployer();
  await project.run("up", "--plan");
  assert.equal(await storedOn("m1"), 0);
  await project.run("up");
  const script = `/conf/run; cat /conf/extra; stat -c %u:%a /conf/extra; touch /conf/new 2>/dev/null || echo read-only
    echo used >>/etc/state.json; cat /etc/state.json`;
  const expected = "one\nextra\n501:600\nread-only\nnew\nused\n";
  assert.equal(await project.exec("web", script), expected);
  const api = new ApiClient(labNodePaths(lab.lab.name, "m1").socket);
  const { Spec, Version } = await api.ok<Inspected>("GET /services/shop_web");
  Spec.TaskTemplate.ContainerSpec.Mounts.push({ Type: "tmpfs", Target: "/tmp" });
  await api.ok(`POST /services/shop_web/update?version=${Version.Index}`, Spec);
  await project.run("service", "update", "--userns", "private", "shop_web");
  assert.equal(await project.exec("web", script), expected);
});

test("another stack's deployer can neither store files for the stack nor use its images", async () => {
  const other = new Project(lab, "bank", { "compose.yml": "services: { a: { image: a, volumes: ['.:/a:ro'] } }" });
  await other.useDeployer("image=*");
  const [id = ""] = (await lab.run("image", "ls", "-q", "--no-trunc", "-f", "dangling=true")).split("\n");
  assert.match(
    (await other.tsswarm(["up", "-p", "shop", "--resolve-image", "never"])).stderr,
    /no access to stack shop/,
  );
  assert.match((await other.tsswarm(["tag", id, "bank-a"])).stderr, /may not use image/);
  assert.match((await other.tsswarm(["build", "-"], { input: `FROM ${id}` })).stderr, /may not use image/);
  assert.ok(!(await other.run("image", "ls", "-a", "--no-trunc")).includes(id));
});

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
  await lab.run("image", "prune", "-f");
  assert.equal(await storedOn("m2"), 0);
});
