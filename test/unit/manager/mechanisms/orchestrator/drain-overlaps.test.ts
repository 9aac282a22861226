// Drains that meet updates, older managers, and other tasks that need the same room.

import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../../../proto/model/objects.ts";
import { isPaused } from "../../../../../proto/model/service/update-plan.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { FakeCluster } from "../../../../support/clusters/fake-cluster.ts";
import { specOf } from "../../../../support/clusters/volume-cluster.ts";

const { DRAIN } = NodeSpec_Availability;
const JOB = { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1, schedule: undefined } } as const;

/** Each task reserves one CPU, and starts on node a. */
function clusterWith(specs: readonly NormalizedServiceSpec[]): FakeCluster {
  const cluster = new FakeCluster();
  cluster.jobEnd = () => undefined;
  cluster.addNode("a");
  for (const spec of specs) {
    const reservations = { ...spec.task.reservations, nanoCpus: 1e9 };
    cluster.createService(spec.name, { ...spec, task: { ...spec.task, reservations } });
  }
  cluster.settle();
  return cluster;
}

function nodesOf(cluster: FakeCluster, ...ids: readonly string[]): string {
  return ids.flatMap((id) => cluster.running(id).map(({ nodeId }) => nodeId)).join("");
}

test("jobs take only the room that services leave, and the others run on", () => {
  const cluster = clusterWith([specOf("j1", [], { mode: JOB }), specOf("j2", [], { mode: JOB }), specOf("web", [])]);
  cluster.addNode("b", { nanoCpus: 2e9 });
  cluster.setAvailability("a", DRAIN);
  cluster.settle();
  assert.equal(nodesOf(cluster, "j1", "j2", "web"), "bab");
});

for (const end of ["reverted", "paused"])
  test(`a drain that waits for an update's task finishes after the update is ${end}`, () => {
    const cluster = clusterWith([specOf("web", [])]);
    const { spec } = cluster.service("web");
    const container = { ...spec.task.container, image: "slow" };
    cluster.fate = (task) =>
      task.spec.container.image === "slow" && task.desiredState < TaskState.SHUTDOWN ? task.status.state : undefined;
    cluster.addNode("b");
    cluster.updateService("web", () => ({ ...spec, task: { ...spec.task, container } }));
    cluster.setAvailability("a", DRAIN);
    while (cluster.run());
    if (end === "reverted") cluster.updateService("web", () => spec);
    cluster.settle();
    assert.equal(isPaused(cluster.service("web").updateStatus), end === "paused");
    assert.equal(nodesOf(cluster, "web"), "b");
  });
