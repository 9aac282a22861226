// The stored files of a stack on real managers: who reads them, where they never appear, and what they survive.

import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import type { Ran } from "./support/program.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "sfiles", managers: 3, workers: 1 });
const MARK = "only-in-the-file";
const FILE = `# ${MARK}
services:
  web:
    image: tsswarm/demo:\${TAG:-1}
    stop_grace_period: 0s
    volumes: [data:/data]
    deploy: { update_config: { monitor: 100ms }, placement: { constraints: [node.role==worker] } }
volumes: { data: {} }`;
const SHOW = ["stack", "config", "--deployed", "shop"];
const path = (name: string): string => `${lab.scratch}/${name}`;

async function user(name: string, ...flags: readonly string[]): Promise<(words: readonly string[]) => Promise<Ran>> {
  writeFileSync(path(name), await lab.run("user", "create", ...flags, name));
  const env = { HOME: lab.scratch, DOCKER_CONFIG: path("docker"), TSSWARM_HOST: "" };
  const { code, stderr } = await lab.tsswarm("m1", ["context", "import", name, path(name)], { env });
  assert.equal(code, 0, stderr);
  return (words) => lab.tsswarm("m1", ["--context", name, ...words], { env });
}

test("a deployer's file is readable only by admins and the stack's deployers", async () => {
  const ci = await user("ci", "--role", "deployer", "--stack", "shop", "--allow", "image=*");
  writeFileSync(path("shop.yml"), FILE);
  const deployed = await ci(["stack", "deploy", "-c", path("shop.yml"), "shop"]);
  assert.equal(deployed.code, 0, deployed.stderr);
  for (const reader of [ci, await user("ann", "--role", "admin")]) {
    const { stderr, stdout } = await reader(SHOW);
    assert.equal(stdout, FILE);
    assert.match(stderr, /^Release 1, deployed by ci\b.*\n$/);
  }
  const other = await user("other", "--role", "deployer", "--stack", "bank");
  assert.match((await other(SHOW)).stderr, /has no access to stack shop/);
  const viewer = await user("eve", "--role", "viewer");
  assert.match((await viewer(SHOW)).stderr, /requires the deployer or admin role/);
  const { code, stdout } = await lab.tsswarm("w1", SHOW);
  assert.deepEqual([code, stdout], [1, ""]);
});

test("the file is in no plain file of a node, and is not listed as a secret", async () => {
  const dirs = ["m1", "m2", "w1"].map((node) => labNodePaths(lab.lab.name, node).stateDir);
  assert.equal(
    (await lab.on("m1", ["grep", "-rls", "-D", "skip", MARK, path("shop.yml"), ...dirs])).stdout,
    `${path("shop.yml")}\n`,
  );
  assert.equal(await lab.run("secret", "ls", "-q"), "");
});

test("a new leader has the file and the differences", async () => {
  await lab.run("service", "scale", "-d", "shop_web=0");
  assert.match(await lab.run("node", "ls"), /m1 .* Leader/);
  await lab.kill("m1");
  lab.entryNode = "m2";
  // This outlasts the election.
  await lab.run("stack", "wait", "shop");
  const { stderr, stdout } = await lab.tsswarm("m2", SHOW);
  assert.equal(stdout, FILE, stderr);
  assert.match(stderr, /service shop_web was changed\n +~ replicated.replicas: 1 -> 0\n$/);
});

test("a backup has the file", async () => {
  writeFileSync(path("phrase"), "open sesame");
  const passphrase = ["--passphrase-file", path("phrase")];
  await lab.run("system", "backup", "-o", path("sealed"), ...passphrase);
  assert.ok(!readFileSync(path("sealed")).includes(MARK));
  await lab.kill("m3");
  await lab.replaceHosts(["m2"]);
  await lab.run("system", "restore", path("sealed"), ...passphrase);
  assert.equal(await lab.run(...SHOW), FILE);
});
