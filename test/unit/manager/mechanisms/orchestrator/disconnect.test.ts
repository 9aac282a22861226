// Tests the disconnect policies for tasks on down nodes: replace at once, replace after a delay, or wait. When a node
// returns, its replaced tasks are stopped and the others continue.

import assert from "node:assert/strict";
import { test } from "node:test";
import { assertProperty, fc } from "../../../../support/fast-check.ts";
import { validateServiceSpec } from "../../../../../manager/mechanisms/validation/service.ts";
import { isSwarmError } from "../../../../../proto/base/errors.ts";
import { Node, NodeStatus, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import {
  DisconnectPolicy,
  DisconnectPolicy_Action,
  NodeSpec_Availability,
  RestartPolicy,
  ServiceSpec,
} from "../../../../../proto/gen/specs.ts";
import { disconnectDeadline } from "../../../../../proto/model/service/disconnect.ts";
import {
  type NormalizedServiceSpec,
  type NormalizedTask,
  normalizeNode,
  normalizeServiceSpec,
} from "../../../../../proto/model/objects.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";

const NODES = ["n1", "n2", "n3"] as const;
const AFTER_MS = 60_000;
const POLICIES: Readonly<Record<string, DisconnectPolicy>> = {
  replace: DisconnectPolicy.create(),
  keep: { action: DisconnectPolicy_Action.KEEP, replaceAfterMs: 0 },
  after: { action: DisconnectPolicy_Action.REPLACE, replaceAfterMs: AFTER_MS },
};
const { DOWN, READY } = NodeStatus_State;

function specOf(name: string, replicas = 3): NormalizedServiceSpec {
  const base = normalizeServiceSpec(ServiceSpec.create({ name, onDisconnect: POLICIES[name] }));
  return { ...base, mode: { $case: "replicated", value: { replicas } } };
}

function start(...services: readonly string[]): FakeCluster {
  const fake = new FakeCluster();
  for (const id of NODES) fake.addNode(id);
  for (const id of services) fake.createService(id, specOf(id));
  fake.settle();
  return fake;
}

/** Returns the desired tasks on down nodes. */
function lostTasks(fake: FakeCluster, serviceId: string): readonly NormalizedTask[] {
  return fake.wanted(serviceId).filter(({ nodeId }) => fake.view.nodes.get(nodeId)?.status.state === DOWN);
}

const idsOf = (tasks: readonly NormalizedTask[]): readonly string[] => tasks.map(({ id }) => id);

test("tasks of a node that is down are replaced at once, unless their service says otherwise", () => {
  const fake = start("replace", "keep", "after");
  fake.setState("n1", DOWN);
  while (fake.run() || fake.step());
  assert.equal(lostTasks(fake, "replace").length, 0);
  assert.equal(lostTasks(fake, "keep").length, 1);
  assert.equal(lostTasks(fake, "after").length, 1);
});

test("a delayed replacement happens on time and not earlier, even under a new leader", () => {
  for (const isNew of [false, true]) {
    const fake = start("after");
    fake.setState("n1", DOWN);
    while (fake.run() || fake.step());
    if (isNew) fake.newLeader();
    fake.nowMs += AFTER_MS - 1;
    while (fake.run() || fake.step());
    assert.equal(lostTasks(fake, "after").length, 1);
    fake.nowMs += 1;
    while (fake.run() || fake.step());
    assert.equal(lostTasks(fake, "after").length, 0);
    assert.equal(fake.running("after").length, 3);
  }
});

test("kept tasks are waited for indefinitely and continue when their node returns", () => {
  const fake = start("keep");
  const before = idsOf(fake.running("keep"));
  fake.setState("n1", DOWN);
  fake.settle();
  fake.nowMs += 30 * 86_400_000;
  fake.newLeader();
  fake.settle();
  fake.setState("n1", READY);
  fake.settle();
  assert.deepEqual(idsOf(fake.running("keep")), before);
  assert.equal(fake.tasksOf("keep").length, 3);
});

test("a returning node stops only the tasks that were replaced", () => {
  const fake = start("replace", "after");
  const gone = fake.running("replace").find(({ nodeId }) => nodeId === "n1");
  const waited = fake.running("after").find(({ nodeId }) => nodeId === "n1");
  assert.ok(gone !== undefined && waited !== undefined);
  fake.setState("n1", DOWN);
  while (fake.run() || fake.step());
  fake.nowMs += AFTER_MS / 2;
  const elsewhere = idsOf(fake.running("replace"));
  fake.setState("n1", READY);
  fake.settle();
  assert.equal(fake.view.tasks.get(gone.id)?.status.state, TaskState.SHUTDOWN);
  assert.deepEqual(idsOf(fake.running("replace")), elsewhere);
  assert.equal(fake.view.tasks.get(waited.id)?.status.state, TaskState.RUNNING);
  assert.equal(fake.tasksOf("after").length, 3);
});

test("draining or removing a lost node gives up its kept tasks", () => {
  for (const give of [
    (fake: FakeCluster): void => fake.setAvailability("n1", NodeSpec_Availability.DRAIN),
    (fake: FakeCluster): void => fake.removeNode("n1"),
  ]) {
    const fake = start("keep");
    fake.setState("n1", DOWN);
    fake.settle();
    give(fake);
    fake.settle();
    assert.equal(fake.running("keep").filter(({ nodeId }) => nodeId !== "n1").length, 3);
    assert.equal(lostTasks(fake, "keep").length, 0);
  }
});

test("a policy change takes effect while a node is down", () => {
  const fake = start("keep");
  fake.setState("n1", DOWN);
  fake.settle();
  fake.updateService("keep", (spec) => ({ ...spec, onDisconnect: DisconnectPolicy.create() }));
  fake.settle();
  assert.equal(lostTasks(fake, "keep").length, 0);
  assert.equal(fake.running("keep").length, 3);
});

type Op =
  | { readonly kind: "run" | "step" | "leader" }
  | { readonly kind: "state"; readonly node: string; readonly to: NodeStatus_State }
  | { readonly kind: "wait"; readonly ms: number }
  | { readonly kind: "end"; readonly pick: number };

const op: fc.Arbitrary<Op> = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constantFrom("run" as const, "step" as const) }) },
  fc.record({ kind: fc.constant("leader" as const) }),
  {
    weight: 3,
    arbitrary: fc.record({
      kind: fc.constant("state" as const),
      node: fc.constantFrom(...NODES),
      to: fc.constantFrom(DOWN, READY),
    }),
  },
  fc.record({ kind: fc.constant("wait" as const), ms: fc.nat(40_000) }),
  fc.record({ kind: fc.constant("end" as const), pick: fc.nat(20) }),
);

function play(fake: FakeCluster, each: Op): void {
  switch (each.kind) {
    case "run":
      fake.run();
      break;
    case "step":
      fake.step();
      break;
    case "leader":
      fake.newLeader();
      break;
    case "state":
      // A node that is already down keeps its original timestamp.
      if (fake.view.nodes.get(each.node)?.status.state !== each.to) fake.setState(each.node, each.to);
      break;
    case "wait":
      fake.nowMs += each.ms;
      break;
    case "end": {
      const up = fake.view.tasks
        .all()
        .filter(
          ({ nodeId, status }) =>
            status.state >= TaskState.ASSIGNED &&
            !isTerminal(status.state) &&
            fake.view.nodes.get(nodeId)?.status.state === READY,
        );
      const task = up[each.pick % Math.max(1, up.length)];
      if (task !== undefined) fake.report(task, TaskState.FAILED, "it ended");
    }
  }
}

test("in random runs, every task is replaced once its service allows it and never earlier", async () => {
  await assertProperty(
    fc.property(fc.array(op, { maxLength: 80 }), (ops) => {
      const fake = start("replace", "keep", "after");
      let awaited: readonly { readonly id: string; readonly until: number }[] = [];
      const look = (): void => {
        awaited = ["keep", "after"].flatMap((serviceId) =>
          lostTasks(fake, serviceId)
            .filter(({ status }) => status.state >= TaskState.ASSIGNED && !isTerminal(status.state))
            .flatMap(({ id, nodeId }) => {
              const node = fake.view.nodes.get(nodeId);
              return node === undefined ? [] : [{ id, until: disconnectDeadline(fake.service(serviceId).spec, node) }];
            }),
        );
      };
      fake.afterRun = () => {
        for (const { id, until } of awaited) {
          const task = fake.view.tasks.get(id);
          if (until > fake.nowMs) assert.ok(task !== undefined && wantsToRun(task.desiredState), "it is waited for");
        }
        look();
      };
      for (const each of ops) {
        look();
        play(fake, each);
      }
      look();
      fake.settle();
      assert.equal(lostTasks(fake, "replace").length, 0);
      assert.equal(lostTasks(fake, "after").length, 0);
      for (const id of NODES) if (fake.view.nodes.get(id)?.status.state === DOWN) fake.setState(id, READY);
      fake.settle();
      for (const id of Object.keys(POLICIES)) {
        assert.equal(fake.running(id).length, 3, `${id} has its replicas`);
        assert.equal(fake.wanted(id).length, 3);
      }
    }),
    { numRuns: 80 },
  );
});

test("the disconnect deadline follows the policy, also for a ready node or one without a down timestamp", () => {
  const node = (state: NodeStatus_State, downAtMs?: number): Parameters<typeof disconnectDeadline>[1] =>
    normalizeNode(
      Node.create({ status: NodeStatus.create({ state, ...(downAtMs === undefined ? {} : { downAtMs }) }) }),
    );
  assert.equal(disconnectDeadline(specOf("replace"), node(READY)), Infinity);
  assert.equal(disconnectDeadline(specOf("replace"), node(DOWN, 5)), -Infinity);
  assert.equal(disconnectDeadline(specOf("after"), node(DOWN, 5)), 5 + AFTER_MS);
  assert.equal(disconnectDeadline(specOf("after"), node(DOWN)), -Infinity);
  assert.equal(disconnectDeadline(specOf("keep"), node(DOWN)), Infinity);
});

test("rejects an invalid policy, naming the field and the valid values", () => {
  const refusal = (change: Partial<NormalizedServiceSpec>): string => {
    const base = specOf("web");
    const container = { ...base.task.container, image: "web:1" };
    try {
      validateServiceSpec({ ...base, task: { ...base.task, container }, ...change });
    } catch (error) {
      if (isSwarmError(error, "InvalidArgument")) return `${error.details["field"] ?? ""}: ${error.message}`;
      throw error;
    }
    return "";
  };
  const { KEEP, REPLACE } = DisconnectPolicy_Action;
  const after = (action: DisconnectPolicy_Action, replaceAfterMs: number): DisconnectPolicy => ({
    action,
    replaceAfterMs,
  });
  assert.equal(refusal({ onDisconnect: after(REPLACE, 600_000) }), "");
  assert.equal(refusal({ onDisconnect: after(KEEP, 0) }), "");
  assert.match(
    refusal({ onDisconnect: after(KEEP, 5) }),
    /^on_disconnect\.replace_after_ms: .*5 is not valid: the keep action/,
  );
  assert.match(refusal({ onDisconnect: after(REPLACE, -1) }), /^on_disconnect\.replace_after_ms: .*from 0 to/);
  const global: NormalizedServiceSpec["mode"] = { $case: "global", value: {} };
  assert.match(refusal({ mode: global, onDisconnect: after(KEEP, 0) }), /^on_disconnect: .*belong to their nodes/);
  assert.equal(refusal({ mode: global }), "");
  const { task } = specOf("web");
  const restart = RestartPolicy.create({ delayMs: 10_000, maxDelayMs: 9_000 });
  const container = { ...task.container, image: "web:1" };
  assert.match(
    refusal({ task: { ...task, container, restart } }),
    /^task\.restart\.max_delay_ms: .*9000 is not valid: it must be at least the restart delay of 10000/,
  );
});
