// Tests autolock on three managers and a worker, under traffic. The tests build on each other.

import assert from "node:assert/strict";
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { copyFiles, filesWith } from "../cluster/support/live-files.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { bound, eventually } from "../cluster/support/timeouts.ts";
import { Traffic } from "../cluster/support/traffic.ts";
import { HEALTH_PATH, statusOf, untilServed, untilStatus } from "../http/support/route-probes.ts";
import { readState } from "./support/state-copy.ts";
import { passphraseFlag } from "../cluster/support/passphrase.ts";

const lab = await openTestLab({ name: "lock", managers: 3, workers: 1 });
const SECRET = "the-secret-7f3a9c";
const LOCKED = /Swarm is encrypted and needs to be unlocked/;
const stateDir = (node: string): string => labNodePaths(lab.lab.name, node).stateDir;
const logOf = (node: string): string => readFileSync(labNodePaths(lab.lab.name, node).log, "utf8");
const keyIn = (text: string): string => /SWMKEY-1-\S{43}/.exec(text)?.[0] ?? assert.fail(text);
const call = (): { readonly signal: AbortSignal } => ({ signal: bound() });
const keys: string[] = [];
const currentKey = (): string => keys.at(-1) ?? assert.fail("autolock is on");

await lab.tsswarm("m1", ["secret", "create", "password", "-"], { input: SECRET });
const placement = ["--replicas=4", "--replicas-max-per-node=1", "--on-disconnect=keep"];
await lab.create("web", ...placement, "--secret=password", "-p", "8080:80", "tsswarm/demo:1");
const taskIds = (await lab.untilRunning("web", 4)).map(({ id }) => id).sort();
for (const node of ["w1", "m2"]) await eventually(() => lab.http(node, `http://${lab.address(node)}:8080/`));
const traffic = ["w1", "m2"].map((node) => Traffic.fromNode(lab, { node, url: `http://${lab.address(node)}:8080/` }));
after(() => traffic.forEach((each) => each.stop()));

async function assertUndisturbed(): Promise<void> {
  for (const each of traffic) await each.check();
  assert.deepEqual((await lab.untilRunning("web", 4)).map(({ id }) => id).sort(), taskIds);
}

async function stateOf(node: string): Promise<string> {
  return (await lab.tsswarm(node, ["info", "--format", "{{.Swarm.LocalNodeState}}"])).stdout.trim();
}

async function restart(node: string): Promise<string> {
  await lab.stop(node);
  await lab.start(node);
  return stateOf(node);
}

async function unlock(node: string, key: string): Promise<void> {
  const ran = await lab.tsswarm(node, ["swarm", "unlock"], { input: `${key}\n` });
  assert.deepEqual(ran, { code: 0, stdout: "", stderr: "" });
  await untilReady(node);
}

async function untilReady(node: string): Promise<void> {
  await eventually(async () => ((await lab.local(node).info({}, call())).error === "" ? true : undefined));
  await lab.until((view) => view.node(node)?.status.state === NodeStatus_State.READY || undefined);
}

async function untilNonePending(): Promise<void> {
  await eventually(async () => {
    const ran = await lab.tsswarm("m1", ["swarm", "unlock-key"]);
    return ran.code === 0 && ran.stderr === "" ? true : undefined;
  });
}

function copyOf(node: string, name: string): string {
  const dir = `${lab.scratch}/${name}`;
  for (const part of ["node", "manager"]) copyFiles({ from: `${stateDir(node)}/${part}`, to: `${dir}/${part}` });
  return dir;
}

async function assertProtected(node: string): Promise<void> {
  const texts = [SECRET, "PRIVATE KEY", "SWMKEY-1-", "SWMTKN-1-", "noncePrefix"];
  assert.deepEqual(filesWith(stateDir(node), texts), []);
  await assert.rejects(readState(copyOf(node, `${node}-${keys.length}`)), /encrypted by autolock/);
}

test("turning autolock on leaves nothing readable, even with the keys of an earlier copy", async () => {
  await lab.stop("m3");
  const before = copyOf("m3", "before");
  await lab.start("m3");
  await untilReady("m3");
  assert.deepEqual(filesWith(before, ["PRIVATE KEY", "noncePrefix"]).length, 3);
  const state = await readState(before);
  assert.ok(state.includes(SECRET) && state.includes("PRIVATE KEY"), "without autolock, a copy has both");

  const ran = await lab.tsswarm("m2", ["swarm", "update", "--autolock"]);
  assert.deepEqual([ran.code, ran.stderr], [0, ""]);
  keys.push(keyIn(ran.stdout));
  assert.equal(await lab.run("swarm", "unlock-key", "-q"), `${currentKey()}\n`);
  for (const node of ["m1", "m2", "m3"]) await assertProtected(node);

  const mixed = copyOf("m3", "mixed");
  cpSync(`${before}/manager/keys.json`, `${mixed}/manager/keys.json`);
  await assert.rejects(readState(mixed), /does not hold/);
  assert.notEqual(readFileSync(`${mixed}/node/cert.pem`, "utf8"), readFileSync(`${before}/node/cert.pem`, "utf8"));
  await assertUndisturbed();
});

test("a restarted manager serves its task while locked, and only the right key unlocks it", async () => {
  assert.equal(await restart("m2"), "locked");
  for (const words of [
    "node ls",
    "swarm unlock-key",
    "swarm init --force-new-cluster",
    `system backup -o - ${passphraseFlag(lab)}`,
  ])
    assert.match((await lab.tsswarm("m2", words.split(" "))).stderr, LOCKED, words);
  assert.match((await lab.tsswarm("m2", ["swarm", "leave"])).stderr, /Please unlock it first/);
  assert.match((await lab.tsswarm("m2", ["swarm", "init"])).stderr, /already part of a swarm/);
  assert.match((await lab.tsswarm("m2", ["ps"])).stdout, /web\./);
  assert.equal((await lab.tsswarm("m2", ["run", "--rm", "tsswarm/demo:1", "echo", "hi"])).stdout, "hi\n");
  const refusal = async (input: string): Promise<string> => {
    const ran = await lab.tsswarm("m2", ["swarm", "unlock"], { input });
    return `${ran.code} ${ran.stderr}`;
  };
  assert.match(await refusal(`SWMKEY-1-${"A".repeat(43)}`), /^1 .*invalid key provided/);
  assert.match(await refusal("nonsense"), /^1 .*invalid key string/);
  assert.equal(await stateOf("m2"), "locked");
  for (const each of traffic) await each.check();
  await unlock("m2", currentKey());
  assert.match(await refusal(currentKey()), /^1 .*swarm is not locked/);
  await assertUndisturbed();
});

test("a locked manager shows as such, its router is unhealthy, and only tasks with --on-disconnect=replace are replaced", async () => {
  const onM3 = async (): Promise<string> => (await lab.tsswarm("m3", ["ps"])).stdout;
  await lab.create("moved", "--replicas=4", "--route=moved.test:80", "tsswarm/demo:1");
  await lab.untilRunning("moved", 4);
  await lab.create("db", "--constraint=node.hostname==m3", "--mount=src=data,dst=/data", "tsswarm/demo:1");
  await lab.untilRunning("db", 1);
  await untilServed(lab);
  const health = { node: "m3", host: "moved.test", path: HEALTH_PATH };
  assert.match(await onM3(), /moved\./);
  assert.equal(await restart("m3"), "locked");
  const { id } = await lab.until((view) => {
    const node = view.node("m3");
    return node?.status.state === NodeStatus_State.DOWN && node.status.locked === true ? node : undefined;
  });
  await eventually(async () => (await lab.untilRunning("moved", 4)).every(({ nodeId }) => nodeId !== id) || undefined);
  assert.match(await onM3(), /moved\./);
  assert.match((await lab.tsswarm("m2", ["node", "ls"])).stdout, /m3 +Down +Active +Locked/);
  assert.match((await lab.tsswarm("m1", ["why", "db"])).stdout, /"tsswarm swarm unlock" on m3/);
  const cause = new RegExp(`no connection to a manager .*${lab.address("m3")}:2377: the manager is locked`);
  for (const node of ["m1", "m2"]) await eventually(() => cause.test(logOf(node)) || undefined);
  await untilStatus(lab, health, "503");
  assert.equal(await statusOf(lab, { ...health, node: "m1" }), "200");
  await unlock("m3", currentKey());
  await untilStatus(lab, health, "200");
  await eventually(async () => ((await onM3()).includes("moved.") ? undefined : true));
  await lab.run("service", "rm", "moved", "db");
  await assertUndisturbed();
});

test("a manager that misses a rotation is named, unlocks with the previous key and catches up", async () => {
  const previous = currentKey();
  await lab.stop("m3");
  const rotating = lab.tsswarm("m1", ["swarm", "unlock-key", "--rotate"]);
  await lab.start("m3");
  const ran = await rotating;
  assert.equal(ran.code, 0, ran.stderr);
  assert.match(ran.stderr, /do not use this key yet: m3\./);
  keys.push(keyIn(ran.stdout));
  assert.notEqual(currentKey(), previous);
  assert.equal((await lab.tsswarm("m3", ["swarm", "unlock"], { input: currentKey() })).code, 1);
  await unlock("m3", previous);
  await untilNonePending();
  assert.equal(await restart("m3"), "locked");
  assert.equal((await lab.tsswarm("m3", ["swarm", "unlock"], { input: previous })).code, 1);
  await unlock("m3", currentKey());
  await assertProtected("m3");
  await assertUndisturbed();
});

test("a systemd credential unlocks the node, and an outdated one leaves it locked", async (t) => {
  const dir = `${lab.scratch}/credentials`;
  mkdirSync(dir);
  process.env["CREDENTIALS_DIRECTORY"] = dir;
  t.after(() => delete process.env["CREDENTIALS_DIRECTORY"]);
  writeFileSync(`${dir}/tsswarm-unlock-key`, keys[0] ?? "");
  assert.equal(await restart("m2"), "locked");
  assert.match(
    (await lab.local("m2").info({}, call())).error,
    /credential tsswarm-unlock-key does not unlock this node/,
  );
  writeFileSync(`${dir}/tsswarm-unlock-key`, `${currentKey()}\n`);
  assert.equal(await restart("m2"), "active");
  await untilReady("m2");
  await assertUndisturbed();
});

test("a promoted worker is locked, and a demoted manager is not", async () => {
  await lab.run("node", "promote", "w1");
  await eventually(async () => ((await lab.local("w1").info({}, call())).managerCount === 4 ? true : undefined));
  await untilNonePending();
  await assertProtected("w1");
  assert.equal(await restart("w1"), "locked");
  await unlock("w1", currentKey());
  await lab.run("node", "demote", "w1");
  await eventually(() => (existsSync(`${stateDir("w1")}/node/autolock`) ? undefined : true));
  assert.equal(existsSync(`${stateDir("w1")}/manager`), false);
  assert.notEqual(await restart("w1"), "locked");
  await untilReady("w1");
  await assertUndisturbed();
});

test("no key appears in the cluster object, its history, events or logs", async () => {
  const outputs = [
    JSON.stringify(await lab.control.getCluster({}, call())),
    await lab.run("info", "--format", "json"),
    await lab.run("events", "--since", "1h", "--until", "0s", "--format", "json"),
    await lab.run("audit"),
    ...["m1", "m2", "m3", "w1"].map(logOf),
  ];
  for (const key of keys) assert.equal(outputs.filter((text) => text.includes(key.slice(-30))).length, 0);
  assert.deepEqual((await lab.local("m3").info({}, call())).history?.gaps, []);
});

test("turning autolock off lets managers restart without a key", async () => {
  assert.equal(await lab.run("swarm", "update", "--autolock=false"), "Swarm updated.\n");
  assert.match((await lab.tsswarm("m1", ["swarm", "unlock-key"])).stderr, /no unlock key is set/);
  assert.match((await lab.tsswarm("m1", ["swarm", "unlock-key", "--rotate"])).stderr, /autolock is not turned on/);
  assert.equal(await restart("m2"), "active");
  await untilReady("m2");
  await assertUndisturbed();
});

test("a locked manager leaves with --force, joins again protected, and a last one forces a new cluster", async () => {
  for (const each of traffic) each.stop();
  keys.push(keyIn(await lab.run("swarm", "update", "--autolock")));
  assert.equal(await restart("m3"), "locked");
  assert.equal((await lab.tsswarm("m3", ["swarm", "leave", "--force"])).code, 0);
  assert.doesNotMatch((await lab.tsswarm("m3", ["ps"])).stdout, /web\./);
  await lab.run("node", "demote", "m3");
  const token = (await lab.run("swarm", "join-token", "-q", "manager")).trim();
  const joined = await lab.tsswarm("m3", ["swarm", "join", "--token", token, lab.address("m1")]);
  assert.equal(joined.code, 0, joined.stderr);
  await assertProtected("m3");

  await eventually(async () => ((await lab.local("m3").info({}, call())).managerCount === 3 ? true : undefined));
  const env = { TSSWARM_CONTEXT_DATA: await lab.run("user", "create", "ops", "--role", "admin") };
  for (const node of ["m1", "m2", "m3"]) await lab.kill(node);
  await lab.start("m3");
  const remote = ["env", "-u", "TSSWARM_HOST", "-u", "TSSWARM_CONTEXT", `${BIN_DIR}/tsswarm`, "node", "ls"];
  assert.match((await lab.on("w1", remote, { env })).stderr, /is locked: run "tsswarm swarm unlock"/);
  assert.equal((await lab.tsswarm("m3", ["swarm", "unlock"], { input: currentKey() })).code, 0);
  await eventually(
    async () => /no leader.*swarm unlock/.test((await lab.tsswarm("m3", ["node", "ls"])).stderr) || undefined,
  );
  const logs = ["m1", "m2", "m3", "w1"].map(logOf);
  assert.equal(/.*upgrade tsswarm there.*/.exec(logs.join())?.[0], undefined);
  const forced = await lab.tsswarm("m3", ["swarm", "init", "--force-new-cluster"]);
  assert.equal(keyIn(forced.stdout + forced.stderr), currentKey());
});
