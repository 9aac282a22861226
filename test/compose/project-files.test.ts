// Project files through updates, rollbacks, pruning, a change of manager and the loss of every node.

import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { ApiClient } from "../support/servers/api-client.ts";
import { Project } from "./support/project.ts";

interface Inspected {
  readonly Spec: { TaskTemplate: { ContainerSpec: { Mounts: object[] } } };
  readonly Version: { Index: number };
}

const lab = await openTestLab({ name: "pfiles", workers: 1 });
const project = new Project(lab, "shop", {
  "compose.yml": `
services:
  web:
    image: tsswarm/demo:1
    read_only: true
    stop_grace_period: 0s
    volumes: ["./conf:/conf:ro", "./extra:/conf/extra:ro"]
    deploy:
      placement: { constraints: [node.hostname==w1] }
      update_config: { monitor: 1s }
      rollback_config: { monitor: 1s }`,
  "conf/run": { text: "#!/bin/sh\necho one", mode: 0o755 },
  extra: { text: "extra\n", mode: 0o600, owner: 501 },
});
const version = async (): Promise<string> => (await project.exec("web", "/conf/run")).trim();
const storedOn = async (node: string): Promise<number> =>
  (await lab.tsswarm(node, ["image", "ls", "-q", "-f", "dangling=true"])).stdout.split("\n").length - 1;
const untilListed = (pattern: RegExp): Promise<true> =>
  eventually(async () => pattern.test((await lab.tsswarm("w1", ["node", "ls"])).stdout) || undefined);

test("a deployer's files stay mounted through Docker's API and in a user namespace", async () => {
  await project.useDeployer();
  await project.run("up", "--plan");
  assert.equal(await storedOn("m1"), 0);
  await project.run("up");
  const script = `/conf/run; cat /conf/extra; stat -c %u:%a /conf/extra; touch /conf/new 2>/dev/null || echo read-only`;
  const expected = "one\nextra\n501:600\nread-only\n";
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

test("an edit outlives the manager that received it, and a backup file restores both versions", async () => {
  const [file, passphrase] = [`${lab.scratch}/backup`, `${lab.scratch}/passphrase`];
  writeFileSync(passphrase, "correct horse\n");
  project.write({ "conf/run": "#!/bin/sh\necho two" });
  await project.run("up");
  await lab.run("node", "promote", "w1");
  await untilListed(/Reachable/);
  await lab.run("node", "demote", "m1");
  await untilListed(/^(?!.*Reachable).* w1 [^\n]*Leader/s);
  lab.entryNode = "w1";
  await lab.run("image", "prune", "-f");
  await lab.run("system", "backup", "-o", file, "--passphrase-file", passphrase);
  await lab.replaceHosts(["m1", "w1"]);
  await lab.run("image", "load", "--demo");
  await lab.run("system", "restore", "--apply", "--passphrase-file", passphrase, file);
  assert.equal(await storedOn("w1"), 3);
  const nodes = await lab.run("node", "ls", "-q", "-f", "role=worker");
  await lab.run("node", "rm", "--force", ...nodes.trim().split("\n"));
  await lab.run("service", "rollback", "shop_web");
  assert.equal(await version(), "one");
  await lab.run("stack", "rm", "shop");
  await lab.run("trash", "purge", "--yes", "shop");
  await lab.run("image", "prune", "-f");
  assert.equal(await storedOn("w1"), 0);
});
