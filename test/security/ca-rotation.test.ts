// Rotates the root CA, the join tokens and the unlock key of three managers and two workers under traffic. No request fails, no task
// restarts, users keep their access, and the old root opens nothing.

import assert from "node:assert/strict";
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { Traffic, untilUpdated } from "../cluster/support/traffic.ts";
import { DOCKER_CLI } from "../docker/support/dockerd.ts";
import { callsWith, identityDir, storedRoots, taskStates } from "./support/rotation.ts";

const NODES = ["m1", "m2", "m3", "w1", "w2"];
const lab = await openTestLab({ name: "carot", managers: 3, workers: 2 });
await lab.create("web", "--mode=global", "--publish=8080:80", "--env=PORT=80", "tsswarm/demo:1");
await lab.untilRunning("web", NODES.length);
await eventually(() => lab.http("w1", `http://${lab.address("m2")}:8080/`));
const tasks = await taskStates(lab, "web");
const traffic = Traffic.fromNode(lab, { node: "w1", url: `http://${lab.address("m2")}:8080/` });
after(() => traffic.stop());

async function assertUndisturbed(): Promise<void> {
  await traffic.check();
  assert.deepEqual(await taskStates(lab, "web"), tasks);
}

/** Saves the context that the command prints, and returns a function that tells which clients can list nodes with it. */
async function asUser(name: string, ...command: readonly string[]): Promise<() => Promise<readonly string[]>> {
  const env = { TSSWARM_CONFIG_DIR: `${lab.scratch}/${name}` };
  const docker = [DOCKER_CLI, "--config", `${lab.scratch}/${name}-docker`];
  const archive = `${lab.scratch}/${name}.dockercontext`;
  writeFileSync(`${lab.scratch}/context`, await lab.run(...command));
  const imported = await lab.tsswarm("w1", ["context", "import", name, `${lab.scratch}/context`], { env });
  assert.equal(imported.code, 0, imported.stderr);
  const exported = await lab.tsswarm("w1", ["context", "export", "--docker", name, archive], { env });
  assert.equal(exported.code, 0, exported.stderr);
  const taken = await lab.on("w1", [...docker, "context", "import", name, archive]);
  assert.equal(taken.code, 0, taken.stderr);
  const list = ["--context", name, "node", "ls"];
  return async () => [
    ...((await lab.tsswarm("w1", list, { env })).code === 0 ? ["tsswarm"] : []),
    ...((await lab.on("w1", [...docker, ...list])).code === 0 ? ["docker"] : []),
  ];
}

const asAlice = await asUser("first", "user", "create", "--role", "admin", "alice");

test("a rotation through a follower replaces the root and the tokens on every node", async () => {
  const [root, token] = [await lab.run("swarm", "ca"), await lab.run("swarm", "join-token", "-q", "worker")];
  const old = `${lab.scratch}/old`;
  cpSync(identityDir(lab, "m3"), old, { recursive: true });
  const before = await callsWith(lab, old);
  assert.ok(!Object.values(before).includes("Unauthenticated") && before["control"] === "ok", JSON.stringify(before));

  await lab.run("swarm", "update", "--autolock");
  const { code, stderr, stdout } = await lab.tsswarm("m2", ["swarm", "ca", "--rotate"]);
  assert.equal(code, 0, stderr);
  assert.match(stderr, /Make a new backup/);
  const rotated = (await lab.run("swarm", "ca")).trim();
  assert.notEqual(rotated, root.trim());
  assert.ok(stdout.includes(`rotated: 5/5 nodes\n${rotated}`), stdout);
  for (const node of NODES) assert.equal(storedRoots(lab, node), rotated, node);
  assert.notEqual(await lab.run("swarm", "join-token", "-q", "worker"), token);
  assert.deepEqual(new Set(Object.values(await callsWith(lab, old))), new Set(["Unauthenticated"]));
  assert.deepEqual(await asAlice(), ["tsswarm", "docker"]);
  await lab.run("swarm", "join-token", "--rotate", "manager");
  await lab.run("swarm", "unlock-key", "--rotate");
  await lab.run("swarm", "update", "--autolock=false");
  for (const node of ["m1", "m2", "m3"])
    await eventually(
      () =>
        /removed the old root CA's key/.exec(readFileSync(labNodePaths(lab.lab.name, node).log, "utf8")) ?? undefined,
    );
  await assertUndisturbed();
  assert.match(await lab.run("events", "--since=1h", "--until=now", "--filter=type=cluster"), /rotation.new=retire/);
});

test("replacing the user CA ends a user's access until the user gets a new credential", async () => {
  assert.match(await lab.run("swarm", "ca", "--rotate-user-ca"), /tsswarm user rotate alice/);
  assert.deepEqual(await asAlice(), []);
  assert.deepEqual(await (await asUser("second", "user", "rotate", "alice"))(), ["tsswarm", "docker"]);
});

test("a rotation to a supplied RSA root waits for a stopped node, and survives a demotion and a new leader", async () => {
  const [cert, key] = [`${lab.scratch}/ca.pem`, `${lab.scratch}/key.pem`];
  const request = ["req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "400", "-subj", "/O=Example/CN=root"];
  assert.equal((await lab.on("m1", ["openssl", ...request, "-out", cert, "-keyout", key])).code, 0);
  await assertUndisturbed();
  // A node that is down changes the routing, which is not the subject here.
  traffic.stop();
  await lab.stop("w2");
  await lab.run("swarm", "ca", "--rotate", "--detach", "--ca-cert", cert, "--ca-key", key);
  const watched = lab.tsswarm("m2", ["swarm", "ca", "--rotate"]);
  await lab.stop("m1");
  await lab.start("m1");
  await eventually(async () => /m1 .* (Leader|Reachable)/.exec((await lab.tsswarm("m2", ["node", "ls"])).stdout)?.[0]);
  assert.match((await lab.tsswarm("m1", ["node", "demote", "m3"])).stderr, /had the root CA's key/);
  assert.match((await lab.tsswarm("m1", ["swarm", "ca"])).stderr, /A rotation is in progress/);
  await lab.start("w2");
  const { code, stderr, stdout } = await watched;
  assert.equal(code, 0, stderr);
  assert.match(stdout, /^ {2}w2: /m);
  for (const node of NODES) assert.equal(storedRoots(lab, node), (await lab.on("m1", ["cat", cert])).stdout.trim());
  await lab.create("after", "--constraint=node.hostname==w2", "tsswarm/demo:1");
  await untilUpdated(lab, "after");
});
