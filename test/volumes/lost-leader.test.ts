// How fast the nodes find a new leader and it finds dead hosts, and that paused daemons are not mistaken for those.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { labNodePaths } from "../../deploy/lab/lab.ts";
import { daemonPid } from "../../deploy/lab/process.ts";
import { defined } from "../../proto/base/assert.ts";
import { type NodeStatus, NodeStatus_State } from "../../proto/gen/objects.ts";
import { isAlive, running } from "../cluster/support/restore-fixture.ts";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { FAILOVER_OPTIONS, untilProtected } from "./support/protection.ts";

const { DOWN, READY } = NodeStatus_State;
const MANAGERS = ["m1", "m2", "m3"];
const NODES = [...MANAGERS, "w1", "w2"];
const DEMO = "tsswarm/demo:1";
const PAUSE_MS = 20_000;
/** A tied election is repeated. */
const SPLIT_VOTE_MS = 2_000;

const lab = await openTestLab({ name: "lostl", managers: 3, workers: 2 });

const logOf = (node: string): string => readFileSync(labNodePaths(lab.lab.name, node).log, "utf8");

function findLeader(): Promise<string> {
  return lab.until((view) => MANAGERS.find((name) => view.node(name)?.managerStatus?.leader));
}

function untilReady(): Promise<unknown> {
  return lab.until((view) => NODES.every((name) => view.node(name)?.status.state === READY) || undefined);
}

function untilDown(name: string): Promise<NodeStatus> {
  return lab.until((view) => (view.node(name)?.status.state === DOWN ? view.node(name)?.status : undefined));
}

async function pause(nodes: readonly string[]): Promise<void> {
  const pids = nodes.map((node) => defined(daemonPid(lab.lab, node), "the daemon's PID"));
  for (const pid of pids) process.kill(pid, "SIGSTOP");
  await sleep(PAUSE_MS);
  for (const pid of pids) process.kill(pid, "SIGCONT");
}

test("paused daemons get no host declared dead, and their tasks with volumes run on", async () => {
  const mount = `src=sized,dst=/data,volume-opt=size=256M,${FAILOVER_OPTIONS}`;
  await lab.create("protected", "--constraint", "node.role==worker", "--mount", mount, DEMO);
  const { home } = await untilProtected(lab, "sized");
  await lab.create("plain", "--constraint", `node.hostname==${home}`, "--mount", "src=plain,dst=/data", DEMO);
  const tasks = [await running(lab, "protected"), await running(lab, "plain")];
  const wentDown = untilDown(home);
  await pause([home]);
  assert.equal((await wentDown).hostAnswers, true);
  await untilReady();
  await pause(NODES);
  await sleep(6_000);
  await untilReady();
  for (const task of tasks)
    assert.deepEqual([(await running(lab, task.serviceName)).id, isAlive(task)], [task.id, true]);
  for (const node of MANAGERS) assert.doesNotMatch(logOf(node), /the host has not responded/);
});

test("after the leader's power fails, nodes have a session within 4 s and dead hosts are down within 8 s", async (t) => {
  const old = await findLeader();
  const dead = [old, "w2"];
  lab.entryNode = defined(
    MANAGERS.find((name) => name !== old),
    "a follower",
  );
  await Promise.all(dead.map((node) => lab.cut(node, "both")));
  const cutAtMs = Date.now();
  await Promise.all(dead.map((node) => lab.powerOff(node)));
  const timeOf = (node: string, text: string): number | undefined => {
    const lines = logOf(node).split("\n");
    const times = lines
      .filter((line) => line.includes(text))
      .map((line) => Date.parse(/\d{4}-[\d:.T-]+Z/.exec(line)?.[0] ?? ""));
    return times.map((atMs) => atMs - cutAtMs).find((ms) => ms > 0);
  };
  for (const node of NODES.filter((name) => !dead.includes(name))) {
    const ms = await eventually(() => timeOf(node, "manager session established"));
    t.diagnostic(`${node}: elected after ${timeOf(node, "is now the leader") ?? "-"} ms, session after ${ms} ms`);
    assert.ok(ms <= 4_000 + SPLIT_VOTE_MS, `${node} took ${ms} ms`);
  }
  for (const node of dead) {
    const status = await untilDown(node);
    const ms = (status.downAtMs ?? Infinity) - cutAtMs;
    t.diagnostic(`${node}: down after ${ms} ms`);
    assert.ok(ms <= 8_000 + SPLIT_VOTE_MS, `${node} took ${ms} ms`);
    assert.equal(status.hostAnswers, undefined);
  }
});
