// Tests autolock on a cluster's only manager: what it serves while locked, backups, and a host shutdown.

import assert from "node:assert/strict";
import { existsSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { filesWith } from "../cluster/support/live-files.ts";

const lab = await openTestLab({ name: "lock1", workers: 0 });
const address = lab.address("m1");
await lab.run("network", "create", "-d", "overlay", "app");
const flags = ["--network=app", "-p", "8080:80", "--route=web.test:80,tls=internal"];
await lab.run("service", "create", "-q", "--name=web", ...flags, "tsswarm/demo:1");
await lab.run("swarm", "update", "--autolock");
let key = (await lab.run("swarm", "unlock-key", "-q")).trim();
const rotateKey = async (): Promise<string> => (await lab.run("swarm", "unlock-key", "--rotate", "-q")).trim();

async function restartLocked(): Promise<void> {
  await lab.kill("m1");
  await lab.start("m1");
  assert.equal(await lab.run("info", "--format", "{{.Swarm.LocalNodeState}}"), "locked\n");
  const texts = ["PRIVATE KEY", "SWMKEY-1-", "SWMTKN-1-", "noncePrefix"];
  assert.deepEqual(filesWith(labNodePaths(lab.lab.name, "m1").stateDir, texts), []);
}

async function unlock(): Promise<void> {
  assert.equal((await lab.tsswarm("m1", ["swarm", "unlock"], { input: key })).code, 0);
}

test("while locked, it serves names, ports and routes, and its task continues after the unlock", async () => {
  const container = (await lab.run("ps", "-q")).trim();
  await restartLocked();
  assert.match((await lab.http("m1", `http://${address}:8080/`)) ?? "", /task: web\.1/);
  const direct = ["--noproxy", "web.test", "--resolve", `web.test:443:${address}`];
  const routed = await lab.on("m1", ["curl", "-sfk", "-m5", ...direct, "https://web.test/"]);
  assert.match(routed.stdout, /task: web\.1/);
  assert.match(await lab.run("exec", container, "wget", "-qO-", "http://web/"), /task: web\.1/);
  await unlock();
  await lab.untilRunning("web", 1);
  assert.equal((await lab.run("ps", "-aq")).trim(), container);
});

test("the CA and the unlock key rotate at the same time", async () => {
  [, key] = await Promise.all([lab.run("swarm", "ca", "--rotate", "-q"), rotateKey()]);
  await restartLocked();
  await unlock();
  await lab.untilRunning("web", 1);
});

test("backups must be encrypted, and a restored cluster prints its key and is locked", async () => {
  const [backup, passphrase] = [`${lab.scratch}/backup`, `${lab.scratch}/passphrase`];
  const refused = await lab.tsswarm("m1", ["system", "backup", "-o", backup]);
  assert.match(refused.stderr, /must be encrypted/);
  assert.equal(existsSync(backup), false);
  writeFileSync(passphrase, "a long enough passphrase");
  await lab.run("system", "backup", "-o", backup, "--passphrase-file", passphrase);
  await lab.run("swarm", "leave", "--force");
  assert.ok((await lab.run("system", "restore", "--apply", "--passphrase-file", passphrase, backup)).includes(key));
  await restartLocked();
  await unlock();
});

test("a host shutdown stops the containers of a locked manager", async () => {
  await lab.create("other", "tsswarm/demo:1");
  await lab.untilRunning("other", 1);
  await restartLocked();
  assert.match(await lab.run("ps"), /other\.1/);
  await lab.run("system", "shutdown");
  assert.equal(await lab.run("ps", "-q"), "");
  assert.match((await lab.tsswarm("m1", ["swarm", "unlock"], { input: key })).stderr, /shutting down/);
});
