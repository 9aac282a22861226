// Node failure detection with default settings. A power loss is detected in seconds, but a brief stall, link loss or
// daemon outage marks no node down. Tasks are then handled as their service specifies.

import assert from "node:assert/strict";
import { test } from "node:test";
import { daemonPid } from "../../deploy/lab/process.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { NodeStatus_State } from "../../proto/gen/objects.ts";
import type { NormalizedNode, NormalizedTask } from "../../proto/model/objects.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { bound, eventually } from "./support/timeouts.ts";
import { isAlive } from "./support/processes.ts";
import { openTestLab } from "./support/test-lab.ts";

const lab = await openTestLab({ name: "nfail", workers: 3 });
const DEMO = "tsswarm/demo:1";
const HOST_SILENT = "the host has not responded for 4.5 s";
/** The longest stall that must be tolerated. */
const STALL_MS = 3_000;
/** Longer than the dead-host timeout, and shorter than three heartbeats. */
const WATCHED_MS = 7_000;

function untilState(node: string, state: NodeStatus_State): Promise<NormalizedNode> {
  return lab.until((view) => {
    const found = view.node(node);
    return found?.status.state === state ? found : undefined;
  });
}

const nodeNow = (node: string): Promise<NormalizedNode> => lab.until((view) => view.node(node));

/** Waits until `count` tasks run, none of them on that node. */
function untilElsewhere(service: string, count: number, nodeId: string): Promise<readonly NormalizedTask[]> {
  return lab.until((view) => {
    const running = view
      .wanted(service)
      .filter((task) => task.status.state === TaskState.RUNNING && task.nodeId !== nodeId);
    return running.length === count ? running : undefined;
  });
}

const pidOf = (task: NormalizedTask | undefined): number => task?.status.container?.pid ?? 0;

/** The service's tasks on the node whose actual and desired state is running. */
async function tasksOn(service: string, nodeId: string): Promise<readonly NormalizedTask[]> {
  const found = await lab.until((view) => {
    const on = view.wanted(service).filter((task) => task.nodeId === nodeId && task.status.state === TaskState.RUNNING);
    return on.length > 0 ? on : undefined;
  });
  return found;
}

test("a powered-off worker is detected by its unresponsive host, its tasks move, and it returns without stale containers", async () => {
  await lab.create("web", "--replicas", "6", DEMO);
  await lab.untilRunning("web", 6);
  const { id } = await untilState("w3", NodeStatus_State.READY);
  await lab.cut("w3", "both");
  await lab.powerOff("w3");
  const { status } = await untilState("w3", NodeStatus_State.DOWN);
  assert.equal(status.message, HOST_SILENT);
  const moved = await untilElsewhere("web", 6, id);
  await lab.heal("w3");
  await lab.start("w3");
  await untilState("w3", NodeStatus_State.READY);
  const after = await lab.untilRunning("web", 6);
  assert.deepEqual(
    after.map((task) => task.id),
    moved.map((task) => task.id),
  );
  await eventually(async () =>
    (await lab.local("w3").info({}, { signal: bound() })).containersRunning === 0 ? true : undefined,
  );
  await lab.remove("web");
});

for (const [what, stall] of [
  [
    "a healthy node whose daemon stands still",
    async (): Promise<void> => {
      const pid = daemonPid(lab.lab, "w2") ?? 0;
      assert.ok(pid > 0);
      process.kill(pid, "SIGSTOP");
      await systemClock.sleep(STALL_MS, bound());
      process.kill(pid, "SIGCONT");
    },
  ],
  [
    "a healthy node whose cable is loose",
    async (): Promise<void> => {
      await lab.cut("w2", "both");
      await systemClock.sleep(STALL_MS, bound());
      await lab.heal("w2");
    },
  ],
] as const) {
  test(`${what} for three seconds does not mark the node down`, async () => {
    await lab.create("calm", "--replicas", "4", DEMO);
    const before = await lab.untilRunning("calm", 4);
    const node = await untilState("w2", NodeStatus_State.READY);
    await stall();
    await systemClock.sleep(WATCHED_MS, bound());
    // An unchanged version shows that the node's status never changed in between.
    assert.equal((await nodeNow("w2")).meta.version, node.meta.version);
    const after = await lab.untilRunning("calm", 4);
    assert.deepEqual(
      after.map((task) => task.id),
      before.map((task) => task.id),
    );
    await lab.remove("calm");
  });
}

test("a dead daemon on a responsive host gets three heartbeats, and its containers keep running and are adopted", async () => {
  await lab.create("on", "--replicas", "4", DEMO);
  const before = await lab.untilRunning("on", 4);
  const { id, meta } = await untilState("w1", NodeStatus_State.READY);
  const pids = (await tasksOn("on", id)).map(pidOf);
  await lab.kill("w1");
  await systemClock.sleep(WATCHED_MS, bound());
  assert.equal((await nodeNow("w1")).meta.version, meta.version);
  for (const pid of pids) assert.ok(isAlive(pid));
  await lab.start("w1");
  // The node registered again, and a successful exec shows that the new daemon has adopted the container.
  const [task] = await tasksOn("on", id);
  await eventually(async () =>
    (await lab.tsswarm("m1", ["exec", `on.${task?.slot ?? 0}`, "true"])).code === 0 ? true : undefined,
  );
  const after = await lab.untilRunning("on", 4);
  assert.deepEqual(
    after.map((each) => [each.id, each.status.container?.containerId, pidOf(each)]),
    before.map((each) => [each.id, each.status.container?.containerId, pidOf(each)]),
  );
  await lab.remove("on");
});

test("on a partitioned node, tasks set to wait are kept and others replaced, and only the replaced ones stop when it returns", async () => {
  await lab.create("kept", "--replicas", "4", "--on-disconnect", "keep", DEMO);
  await lab.create("moved", "--replicas", "4", DEMO);
  await lab.create("later", "--replicas", "4", "--on-disconnect", "replace-after=10m", DEMO);
  for (const service of ["kept", "moved", "later"]) await lab.untilRunning(service, 4);
  const { id } = await untilState("w2", NodeStatus_State.READY);
  const [[kept], [moved], [later]] = await Promise.all([
    tasksOn("kept", id),
    tasksOn("moved", id),
    tasksOn("later", id),
  ]);
  await lab.cut("w2", "both");
  await untilState("w2", NodeStatus_State.DOWN);
  await untilElsewhere("moved", 4, id);
  assert.match(await lab.run("service", "ps", "kept"), /w2 +Running +Running .* ago +"node is down; kept"/);
  assert.match(
    await lab.run("service", "ps", "later"),
    /w2 +Running +Running .* ago +"node down; moved in \d+ minutes"/,
  );
  for (const task of [kept, moved, later]) assert.ok(isAlive(pidOf(task)));
  await lab.heal("w2");
  await untilState("w2", NodeStatus_State.READY);
  await eventually(() => (isAlive(pidOf(moved)) ? undefined : true));
  for (const [service, task] of [
    ["kept", kept],
    ["later", later],
  ] as const) {
    const after = await lab.untilRunning(service, 4);
    const same = after.find((each) => each.id === task?.id);
    assert.equal(same?.nodeId, id);
    assert.equal(pidOf(same), pidOf(task));
    assert.ok(isAlive(pidOf(task)));
    assert.doesNotMatch(await lab.run("service", "ps", service), /down/);
  }
  await lab.remove("kept", "moved", "later");
});
