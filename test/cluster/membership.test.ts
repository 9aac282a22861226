// Joining and leaving: wrong tokens, nodes that are already members, and conflicting daemons. Each rejection has an
// error message and leaves no partial state.

import assert from "node:assert/strict";
import { existsSync, statSync } from "node:fs";
import { test } from "node:test";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { BIN_DIR } from "../../deploy/lab/process.ts";
import { InfoResponse_LocalNodeState } from "../../proto/gen/local.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import { collectPages } from "../../proto/rpc/pages.ts";
import { addMachine } from "./support/add-machine.ts";
import { bound, eventually } from "./support/timeouts.ts";
import { leftovers } from "./support/leftovers.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "join", workers: 1, heartbeatPeriodMs: 500 });
const DEMO = "tsswarm/demo:1";

await addMachine(lab, "x1", { advertised: true });
const MANAGER = `${lab.address("m1")}:2377`;

async function assertOutside(node: string): Promise<void> {
  const info = await lab.local(node).info({}, { signal: bound() });
  assert.equal(info.state, InfoResponse_LocalNodeState.INACTIVE);
  const { stateDir } = labNodePaths(lab.lab.name, node);
  for (const folder of ["node", "manager", "agent"]) assert.ok(!existsSync(`${stateDir}/${folder}`), folder);
}

async function token(role: string): Promise<string> {
  return (await lab.run("swarm", "join-token", "-q", role)).trim();
}

/** Returns the token with one part altered. */
function changed(text: string, part: number): string {
  return text
    .split("-")
    .map((word, index) => (index === part ? word.replace(/.{4}$/, word.endsWith("0000") ? "1111" : "0000") : word))
    .join("-");
}

test("rejects a join token for another cluster and leaves no state", async () => {
  const good = await token("worker");
  const parts = good.split("-");
  assert.equal(parts.length, 4);
  const cases: readonly (readonly [string, RegExp])[] = [
    [changed(good, 3), /invalid join token/],
    [changed(good, 2), /does not match|digest|another cluster/i],
    ["garbage", /invalid join token|SWMTKN/],
    ["SWMTKN-1-x-y", /invalid join token|SWMTKN/],
  ];
  for (const [wrong, error] of cases) {
    const ran = await lab.tsswarm("x1", ["swarm", "join", "--token", wrong, MANAGER]);
    assert.equal(ran.code, 1, `${wrong}: ${ran.stdout}`);
    assert.match(ran.stderr, error);
    assert.doesNotMatch(ran.stderr, /^\s+at /m);
    await assertOutside("x1");
  }
  assert.equal((await collectPages(lab.control.listNodes({ filters: [] }, { signal: bound() }))).nodes.length, 2);
});

test("rejects a manager that is unreachable at its address and leaves no state", async () => {
  const words = ["swarm", "join", "--advertise-addr", "10.77.0.99", "--token", await token("manager"), MANAGER];
  const ran = await lab.tsswarm("x1", words);
  assert.equal(ran.code, 1);
  assert.match(ran.stderr, /could not become a manager: the leader cannot reach this node at 10\.77\.0\.99:2377/);
  await assertOutside("x1");
  const { nodes } = await collectPages(lab.control.listNodes({ filters: [] }, { signal: bound() }));
  assert.deepEqual(nodes.map((node) => node.description?.hostname).sort(), ["m1", "w1"]);
  assert.doesNotMatch(await lab.run("info"), /Managers: +2/);
});

test("reports that no manager is at the join address", async () => {
  const ran = await lab.tsswarm("x1", ["swarm", "join", "--token", await token("worker"), `${lab.address("w1")}:2377`]);
  assert.equal(ran.code, 1);
  assert.match(ran.stderr, /10\.77\.0\.12:2377/);
  await assertOutside("x1");
});

test("a valid token joins a worker, and a second join is rejected", async () => {
  const join = ["swarm", "join", "--token", await token("worker"), MANAGER];
  const ran = await lab.tsswarm("x1", join);
  assert.equal(ran.stdout, "This node joined a swarm as a worker.\n", ran.stderr);
  await lab.until((view) => (view.node("x1")?.status.state === NodeStatus_State.READY ? true : undefined));
  const again = await lab.tsswarm("x1", join);
  assert.equal(again.code, 1);
  assert.match(again.stderr, /This node is already part of a swarm/);
  const init = await lab.tsswarm("x1", ["swarm", "init"]);
  assert.equal(init.code, 1);
  assert.match(init.stderr, /This node is already part of a swarm/);
  assert.equal((await collectPages(lab.control.listNodes({ filters: [] }, { signal: bound() }))).nodes.length, 3);
});

test("a rotated token replaces the previous one", async () => {
  const old = await token("worker");
  const shown = await lab.run("swarm", "join-token", "--rotate", "worker");
  assert.match(shown, /Successfully rotated worker join token/);
  const fresh = await token("worker");
  assert.notEqual(fresh, old);
  assert.ok(shown.includes(`tsswarm swarm join --token ${fresh} ${MANAGER}`));
});

test("rejects cluster commands on a worker, and the removal of a node that is up", async () => {
  const onWorker = await lab.tsswarm("w1", ["service", "ls"]);
  assert.equal(onWorker.code, 1);
  assert.match(onWorker.stderr, /This node is not a swarm manager/);
  const remove = await lab.tsswarm("m1", ["node", "rm", "x1"]);
  assert.equal(remove.code, 1);
  assert.match(remove.stderr, /not down and can't be removed/);
  const self = await lab.tsswarm("m1", ["node", "rm", "--force", "m1"]);
  assert.equal(self.code, 1);
  assert.match(self.stderr, /must be demoted to worker before removal/);
});

test("a worker that leaves stops its tasks, counts as down, and can be removed and join again", async () => {
  const flags = ["--constraint", "node.hostname==x1", "--stop-grace-period", "100ms"];
  // The added host has no images, so it fetches this one from another node.
  await lab.create("own", "--restart-delay", "100ms", ...flags, DEMO, "sleep", "1000");
  await lab.untilRunning("own", 1);
  const ran = await lab.tsswarm("x1", ["swarm", "leave"]);
  assert.equal(ran.stdout, "Node left the swarm.\n", ran.stderr);
  await assertOutside("x1");
  const own = { ...lab.lab, nodes: lab.lab.nodes.filter((node) => node.name === "x1") };
  assert.deepEqual(leftovers(own), []);
  await lab.until((view) => (view.node("x1")?.status.state === NodeStatus_State.DOWN ? true : undefined));
  await lab.run("node", "rm", "x1");
  await lab.until((view) => (view.node("x1") === undefined ? true : undefined));
  await lab.remove("own");
  const join = await lab.tsswarm("x1", ["swarm", "join", "--token", await token("worker"), MANAGER]);
  assert.equal(join.code, 0, join.stderr);
  await lab.until((view) => (view.node("x1")?.status.state === NodeStatus_State.READY ? true : undefined));
});

test("a node removed while it was down learns of the removal when it returns", async () => {
  await lab.powerOff("x1");
  await lab.until((view) => (view.node("x1")?.status.state === NodeStatus_State.DOWN ? true : undefined));
  await lab.run("node", "rm", "x1");
  await lab.start("x1");
  const { state, error } = await eventually(async () => {
    const info = await lab.local("x1").info({}, { signal: bound() });
    return /removed/.test(info.error) ? info : undefined;
  });
  assert.match(error, /was removed from the cluster/);
  assert.equal(state, InfoResponse_LocalNodeState.PENDING);
  assert.match((await lab.tsswarm("x1", ["info"])).stderr, /was removed from the cluster/);
  const leave = await lab.tsswarm("x1", ["swarm", "leave"]);
  assert.equal(leave.code, 0, leave.stderr);
  await assertOutside("x1");
});

test("the last manager does not leave without --force", async () => {
  const ran = await lab.tsswarm("m1", ["swarm", "leave"]);
  assert.equal(ran.code, 1);
  assert.match(ran.stderr, /participating as a manager.*--force/);
  assert.match(await lab.run("node", "ls"), /m1 +Ready/);
});

test("a second daemon cannot use the state directory or socket of the first", async () => {
  const { stateDir, socket } = labNodePaths(lab.lab.name, "w1");
  const other = `${lab.scratch}/other`;
  const sameState = ["--state-dir", stateDir, "--run-dir", other, "--socket", `${other}/s.sock`];
  const state = await lab.on("w1", [`${BIN_DIR}/tsswarmd`, ...sameState]);
  assert.equal(state.code, 1);
  assert.match(state.stderr, /state directory \S+ is in use by another tsswarmd \(pid \d+\)/);
  const sameSocket = ["--state-dir", `${other}/state`, "--run-dir", other, "--socket", socket];
  const second = await lab.on("w1", [`${BIN_DIR}/tsswarmd`, ...sameSocket]);
  assert.equal(second.code, 1);
  assert.match(second.stderr, /another daemon is listening on/);
  const info = await lab.local("w1").info({}, { signal: bound() });
  assert.equal(info.state, InfoResponse_LocalNodeState.ACTIVE);
  assert.equal((await lab.local("w1").info({ nodeIdOnly: true }, { signal: bound() })).nodeId, info.nodeId);
});

test("the socket that a killed daemon left behind is replaced", async () => {
  const { socket } = labNodePaths(lab.lab.name, "w1");
  await lab.kill("w1");
  assert.ok(statSync(socket).isSocket());
  const dead = await lab.tsswarm("w1", ["info"]);
  assert.equal(dead.code, 1);
  assert.match(
    dead.stderr,
    /Cannot connect to the tsswarm daemon at unix:.*Is the tsswarm daemon \(tsswarmd\) running\?/,
  );
  await lab.start("w1");
  assert.equal((await lab.tsswarm("w1", ["info"])).code, 0);
});

test("swarm init on a host with several addresses and no default route lists them and asks for one", async () => {
  const node = await addMachine(lab, "x2", { advertised: false });
  const { netns } = labNodePaths(lab.lab.name, "x2");
  const added = await lab.on("x2", ["ip", "-n", netns, "addr", "add", "10.99.0.1/24", "dev", "eth0"]);
  assert.equal(added.code, 0, added.stderr);
  assert.equal((await lab.on("x2", ["ip", "route", "del", "default"])).code, 0);
  const ran = await lab.tsswarm("x2", ["swarm", "init"]);
  assert.equal(ran.code, 1);
  assert.match(ran.stderr, /could not choose an IP address to advertise/);
  for (const address of [node.address, "10.99.0.1"]) assert.ok(ran.stderr.includes(`${address} on eth0`), ran.stderr);
  await assertOutside("x2");
  const chosen = await lab.tsswarm("x2", ["swarm", "init", "--advertise-addr", node.address]);
  assert.equal(chosen.code, 0, chosen.stderr);
  assert.match(chosen.stdout, new RegExp(`tsswarm swarm join --token SWMTKN-1-\\S+ ${node.address}:2377`));
  const left = await lab.tsswarm("x2", ["swarm", "leave", "--force"]);
  assert.equal(left.code, 0, left.stderr);
  await assertOutside("x2");
});
