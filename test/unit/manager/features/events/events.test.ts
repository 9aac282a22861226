// Tests the content and author of events for changes made by passes and users.

import assert from "node:assert/strict";
import { test } from "node:test";
import { commitEvents } from "../../../../../manager/features/events/commit-events.ts";
import type { ClusterEvent } from "../../../../../proto/gen/events.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { UpdateConfig_FailureAction } from "../../../../../proto/gen/specs.ts";
import { parseRoute } from "../../../../../proto/model/routes/text.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { webSpec } from "../../../../support/manager/cluster-state.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";
import { ManagerGroup, never } from "../../../../support/manager/manager-group.ts";

function watched() {
  const cluster = new FakeCluster();
  const events: ClusterEvent[] = [];
  cluster.store.subscribe((commit) => events.push(...commitEvents({ ...commit, view: cluster.view })));
  cluster.addNode("n1");
  cluster.createService("s1", webSpec({ image: "web:1" }));
  cluster.settle();
  const of = (type: string) => events.filter((event) => event.type === type);
  return { cluster, events, of, actions: (type: string) => of(type).map(({ action }) => action) };
}

test("an update names the fields that changed, and none of their values", () => {
  const { cluster, events, of, actions } = watched();
  const change = { image: "web:2", env: ["KEY=hunter2"], args: ["hunter2"], labels: { hunter2: "hunter2" } };
  cluster.updateService("s1", () => webSpec(change));
  assert.partialDeepStrictEqual(of("service").at(-1)?.attributes, {
    name: "web",
    "image.old": "web:1",
    "image.new": "web:2",
    changed: "task.container.args task.container.env task.container.image task.container.labels",
  });
  cluster.settle();
  assert.deepEqual(actions("update"), ["started", "completed"]);
  assert.doesNotMatch(JSON.stringify(events), /hunter2/);
});

for (const [failureAction, expected] of [
  [UpdateConfig_FailureAction.PAUSE, ["started", "paused"]],
  [UpdateConfig_FailureAction.ROLLBACK, ["started", "rollback_started", "rollback_completed"]],
] as const) {
  test(`an update that fails is ${expected.join(", ")}, with the reason`, () => {
    const { cluster, of, actions } = watched();
    cluster.fate = ({ spec, restarts }) =>
      spec.container.image === "web:2" && restarts === 0 ? TaskState.FAILED : undefined;
    cluster.updateService("s1", ({ update }) => ({
      ...webSpec({ image: "web:2" }),
      update: { ...update, failureAction },
    }));
    cluster.settle();
    assert.deepEqual(actions("update"), expected);
    assert.match(of("update")[1]?.attributes["reason"] ?? "", /fail/);
  });
}

test("a service removal is one event, and a node going down is an update event as in Docker", () => {
  const { cluster, of, actions } = watched();
  cluster.removeService("s1");
  cluster.settle();
  assert.deepEqual(
    actions("service").filter((action) => action !== "update"),
    ["create", "remove", "destroy"],
  );
  cluster.setState("n1", NodeStatus_State.DOWN);
  assert.partialDeepStrictEqual(of("node").at(-1), {
    action: "update",
    attributes: { "state.old": "ready", "state.new": "down" },
  });
});

test("concurrent calls each keep their author, and the resulting changes by passes have none", async () => {
  const group = await ManagerGroup.of(2, { seed: 1 });
  const users = { ann: group.managerOf("m1"), bob: group.managerOf("m2") };
  const calls = Object.entries(users).map(async ([user, { control }]) => {
    const context = { caller: { kind: "local", user }, signal: never } as const;
    await control.createService({ spec: { ...webSpec(), name: user } }, context);
    await group.clock.sleep(200, never);
    await control.removeService({ ref: user }, context);
  });
  await group.settle(Promise.all(calls));
  const told = await group.settle(Array.fromAsync(users.ann.events().past({ sinceMs: 0, untilMs: Infinity }, never)));
  const authors = (kind: string) =>
    told.flatMap((event) =>
      "type" in event && `${event.type} ${event.action}` === kind ? [event.attributes["by"]] : [],
    );
  assert.deepEqual(authors("service remove"), [`ann on ${users.ann.nodeId}`, `bob on ${users.bob.nodeId}`]);
  assert.deepEqual(new Set(authors("task create")), new Set([undefined]));
  assert.match(authors("node create").join(), /^somebody at /);
  await group.close();
});

test("a route's maintenance is an event with its author, and no event has a header's value", async () => {
  const group = await ManagerGroup.of(1, { seed: 1 });
  const manager = group.managerOf("m1");
  const context = { caller: { kind: "local", user: "ann" }, signal: never } as const;
  const routes = { routes: [parseRoute("a.test,redirect=https://b.test,response-header=x-key:hunter2")] };
  await group.settle(manager.control.createService({ spec: { ...webSpec(), routes } }, context));
  await group.settle(manager.control.setRouteMaintenance({ ref: "a.test", enabled: true }, context));
  const told = await group.settle(Array.fromAsync(manager.events().past({ sinceMs: 0, untilMs: Infinity }, never)));
  await group.close();
  assert.partialDeepStrictEqual(told, [
    { attributes: { "maintenance.new": "a.test", by: `ann on ${manager.nodeId}` } },
  ]);
  assert.doesNotMatch(JSON.stringify(told), /hunter2/);
});
