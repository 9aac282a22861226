// Tests what the overview lists as needing attention, its quorum, and the size of its data in a large cluster.

import assert from "node:assert/strict";
import { test } from "node:test";
import { roleText } from "../../../../deploy/dashboard/api/nodes.ts";
import { diff } from "../../../../deploy/dashboard/api/patch.ts";
import { MutableSnapshot } from "../../../../deploy/client/queries/snapshot.ts";
import { nodeHealth } from "../../../../deploy/dashboard/server/views/nodes/health.ts";
import { overviewOf } from "../../../../deploy/dashboard/server/views/overview.ts";
import * as masks from "../../../../manager/control/view/tasks.ts";
import { ListNodesResponse, StoreChange } from "../../../../proto/gen/control.ts";
import {
  ManagerStatus_Reachability,
  Node,
  NodeStatus_State,
  Service,
  Task,
  UpdateStatus_State,
} from "../../../../proto/gen/objects.ts";
import { Deployment } from "../../../../proto/gen/stacks.ts";
import { LEFT_MESSAGE } from "../../../../proto/model/monitoring/conditions.ts";
import { DeploymentState } from "../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../proto/model/task/state.ts";
import { because } from "../../../../proto/base/reason.ts";

type Stored = NonNullable<StoreChange["object"]>;

const NOW_MS = 1_000_000;
const EXIT = "task: non-zero exit (3)";
const { DOWN, READY } = NodeStatus_State;

function node(id: string, fields: Parameters<typeof Node.create>[0] = {}): Stored {
  return {
    $case: "node",
    value: Node.create({ id, description: { hostname: id }, status: { state: READY }, ...fields }),
  };
}

function service(id: string, fields: Parameters<typeof Service.create>[0] = {}): Stored {
  return { $case: "service", value: Service.create({ id, spec: { name: id }, ...fields }) };
}

/** The ID is "SERVICE.SLOT.GENERATION". */
function task(id: string, fields: Parameters<typeof Task.create>[0] = {}): Stored {
  const [name = "", slot, generation] = id.split(".");
  const identity = { id, serviceId: name, serviceName: name, slot: Number(slot), generation: Number(generation) };
  const running = { nodeId: "n1", desiredState: TaskState.RUNNING, status: { state: TaskState.RUNNING } };
  return {
    $case: "task",
    value: Task.create({ ...identity, ...running, meta: { createdAtMs: identity.generation }, ...fields }),
  };
}

function deployment(stack: string, fields: Partial<Deployment>): Stored {
  return { $case: "deployment", value: Deployment.create({ id: `${stack}${fields.number ?? 0}`, stack, ...fields }) };
}

const failed = {
  desiredState: TaskState.SHUTDOWN,
  status: { state: TaskState.FAILED, error: EXIT, why: because("exited") },
};
const pending = { nodeId: "", status: { state: TaskState.PENDING, error: "no suitable node" } };
const crashing = [service("api"), task("api.1.1", failed), task("api.1.2", failed), task("api.1.3", failed)];

function overview(objects: readonly Stored[], nowMs = NOW_MS): ReturnType<typeof overviewOf> {
  const snapshot = new MutableSnapshot();
  for (const object of objects) snapshot.apply({ ...StoreChange.create(), object });
  return overviewOf(snapshot, nowMs);
}

function attention(objects: readonly Stored[], nowMs = NOW_MS): readonly string[] {
  return overview(objects, nowMs).attention.items.map(
    ({ label, path, reason }) => `${label} /${path.join("/")} ${reason}`,
  );
}

test("lists problems worst first, each with its reason and the page that explains it", () => {
  const paused = { state: UpdateStatus_State.PAUSED };
  const objects = [
    service("canary", {
      updateStatus: {
        ...paused,
        canary: 2,
        reason: "update paused after its canary of 2 tasks",
        whyStopped: because("canary-held"),
      },
    }),
    service("held", { updateStatus: { ...paused, message: "update paused by hand" } }),
    service("back", { updateStatus: { state: UpdateStatus_State.ROLLBACK_COMPLETED, reason: "it crashed" } }),
    service("stuck", { updateStatus: { ...paused, canary: 1, reason: "its canary crashed" } }),
    ...["canary", "held", "back"].map((name) => task(`${name}.1.1`)),
    ...[service("big"), task("big.1.1", pending), task("big.2.1", pending)],
    service("job", { spec: { name: "job", mode: { $case: "replicatedJob", value: {} } }, jobStatus: { iteration: 2 } }),
    task("job.1.1", { ...failed, jobIteration: 2 }),
    ...[service("once"), task("once.1.1", failed)],
    deployment("shop", { state: DeploymentState.FAILED, reason: "timed out" }),
    ...crashing,
    node("n1", { description: { hostname: "n1", diskNearlyFull: true } }),
    node("n2", { status: { state: DOWN, message: "heartbeat failure" } }),
  ];
  assert.deepEqual(attention(objects), [
    "Node down /nodes/n2 heartbeat failure",
    `Crash loop /tasks/api.1.3 ${EXIT}`,
    `Task failed /tasks/once.1.1 task once.1: ${EXIT}`,
    "Deploy failed /stacks/shop timed out",
    "Update failed /services/stuck its canary crashed",
    `Job failed /tasks/job.1.1 task job.1: ${EXIT}`,
    "Disk nearly full /nodes/n1 it is nearly out of disk space",
    "Cannot be scheduled /services/big 2 tasks: no suitable node",
    "Update rolled back /services/back it crashed",
    "Update paused /services/held update paused by hand",
    "Canary waiting /services/canary update paused after its canary of 2 tasks: promote it or roll back",
  ]);
  assert.deepEqual(overview(objects).services, { total: 8, jobs: 1, troubled: 8 });
});

test("a traffic canary needs attention only once it has paused, and has not failed then", () => {
  const observing = { state: UpdateStatus_State.UPDATING, canary: 1, trafficCanary: { share: 0.05 } };
  const message = "update paused because its canary had too little traffic";
  const paused = { ...observing, state: UpdateStatus_State.PAUSED, message, reason: message };
  const objects = [service("busy", { updateStatus: observing }), service("idle", { updateStatus: paused })];
  objects.push(task("idle.1.1"));
  assert.deepEqual(attention(objects), [`Canary waiting /services/idle ${message}`]);
});

test("omits what was requested, replaced or repaired", () => {
  assert.deepEqual(
    attention([
      node("n1", { status: { state: DOWN, message: LEFT_MESSAGE, why: because("node-left") } }),
      ...[service("web"), task("web.1.1", failed), task("web.1.2", { nodeId: "n2" })],
      ...[service("gone", { pendingDelete: true }), task("gone.1.1", pending)],
      service("job", {
        spec: { name: "job", mode: { $case: "replicatedJob", value: {} } },
        jobStatus: { iteration: 2 },
      }),
      task("job.1.1", { ...failed, jobIteration: 1 }),
      deployment("shop", { number: 2, state: DeploymentState.COMPLETE }),
      deployment("shop", { number: 1, state: DeploymentState.FAILED, reason: "timed out" }),
      deployment("blog", { state: DeploymentState.ROLLED_BACK, reason: "stopped by alice", why: because("cancelled") }),
    ]),
    [],
  );
});

test("a crash loop remains until a task has run for five minutes, also for a viewer", () => {
  const objects = [...crashing, task("api.1.4", { runningAtMs: NOW_MS })].map((object): Stored => {
    if (object.$case === "task") return { $case: "task", value: masks.task(object.value) };
    return object.$case === "service" ? { $case: "service", value: masks.service(object.value) } : object;
  });
  assert.deepEqual(attention(objects, NOW_MS + 299_000), [`Crash loop /tasks/api.1.3 ${EXIT}`]);
  assert.deepEqual(attention(objects, NOW_MS + 300_000), []);
});

test("counts how many more managers may fail", () => {
  const { REACHABLE, UNREACHABLE } = ManagerStatus_Reachability;
  const health = (managers: number, reachable: number): ReturnType<typeof nodeHealth> => {
    const nodes = Array.from({ length: managers }, (_, index) => ({
      id: `m${index + 1}`,
      description: { hostname: `m${index + 1}` },
      managerStatus: { leader: index === 0, reachability: index < reachable ? REACHABLE : UNREACHABLE },
    }));
    return nodeHealth(ListNodesResponse.create({ nodes: [...nodes, { id: "w1" }] }));
  };
  assert.deepEqual(health(3, 3).quorum, { managers: 3, reachable: 3, leader: "m1", spare: 1 });
  const cases = [health(1, 1), health(2, 2), health(4, 4), health(5, 5), health(5, 4), health(3, 2), health(4, 2)];
  assert.deepEqual(
    cases.map(({ quorum }) => quorum.spare),
    [0, 0, 1, 2, 1, 0, -1],
  );
  assert.equal(health(5, 4).attention[0]?.tone, "warning");
  assert.deepEqual(health(3, 2).attention, [
    {
      tone: "error",
      label: "Manager unreachable",
      subject: "m3",
      path: ["nodes", "m3"],
      reason: "2 of 3 managers are reachable: one more failure loses the quorum",
    },
  ]);
});

test("lists degraded nodes and the leader's warnings", () => {
  const nodes = [{ id: "w1", status: { state: READY, message: "no overlay traffic" } }];
  const { attention: items, degraded } = nodeHealth(ListNodesResponse.create({ nodes, warnings: ["restore on hold"] }));
  assert.deepEqual(degraded, { w1: "no overlay traffic" });
  assert.deepEqual(
    items.map(({ reason }) => reason),
    ["no overlay traffic", "restore on hold"],
  );
});

test("with 5,000 tasks, tiles are limited, a problem is never cut, and its patch is small", () => {
  const objects = [
    service("web"),
    ...Array.from({ length: 100 }, (_, index) => node(`n${index}`)),
    ...Array.from({ length: 5_000 }, (_, index) => task(`web.${index + 1}.1`, { nodeId: `n${index % 100}` })),
  ];
  const before = overview(objects);
  assert.deepEqual([before.tasks.running, before.tiles["n1"]?.omitted], [5_000, 30]);
  assert.equal(before.tiles["n1"]?.shown["web.902.1"], undefined);
  const after = overview([...objects, task("web.902.1", { quickFailures: 1, status: { state: TaskState.READY } })]);
  assert.deepEqual(after.tiles["n1"]?.shown["web.902.1"], ["web.902", "error", "Restarting"]);
  assert.ok(JSON.stringify(diff(before, after)).length < 250);
});

test("a locked manager has its own label, and the tone that hides a down node's usage", () => {
  const { nodes } = overview([
    node("n1", { status: { state: DOWN, locked: true } }),
    node("n2", { status: { state: DOWN } }),
  ]);
  assert.deepEqual(
    nodes.map(({ status }) => `${status.label} ${status.tone}`),
    ["Locked error", "Down error"],
  );
});

test("a manager's role says whether it is locked or only unreachable", () => {
  const managerStatus = { reachability: ManagerStatus_Reachability.UNREACHABLE };
  const nodes = [true, false].map((locked, at) => ({ id: `m${at}`, managerStatus, status: { state: DOWN, locked } }));
  const health = nodeHealth(ListNodesResponse.create({ nodes }));
  const rows = overview(nodes.map((each) => node(each.id, each))).nodes;
  assert.deepEqual(
    rows.map((row) => roleText(row, health)),
    ["Manager, locked", "Manager, unreachable"],
  );
});
