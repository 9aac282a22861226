// Tests that a task on shared storage whose node is cut off gets no successor until it is known to have stopped.

import assert from "node:assert/strict";
import { test } from "node:test";
import { CATALOG } from "../../../../../manager/features/catalog.ts";
import { nodeState } from "../../../../../manager/mechanisms/dispatcher/node-writes.ts";
import { isAwaitedWriter } from "../../../../../manager/mechanisms/volumes/writers.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { NodeSpec_Availability, VolumePolicy } from "../../../../../proto/gen/specs.ts";
import { withMounts } from "../../../../../proto/model/image/mounted-images.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { JOB, NFS, type SpecOptions, VolumeCluster, specOf } from "../../../../support/clusters/volume-cluster.ts";

const WAITS = /^volume share(-\d)? may still be in use on host-., which is down or cut off .*drain --force host-."$/;

function cutOff(options: SpecOptions = {}, mount = NFS): readonly [VolumeCluster, NormalizedTask] {
  const cluster = new VolumeCluster();
  cluster.jobEnd = () => undefined;
  const task = cluster.start("db", [mount], options);
  cluster.lose(task.nodeId);
  cluster.settle();
  return [cluster, task];
}

function startedElsewhere(cluster: VolumeCluster, { nodeId, slot }: NormalizedTask): number {
  const isNew = (task: NormalizedTask): boolean => task.nodeId !== nodeId && task.slot === slot;
  return cluster.view.tasks.all().filter((task) => isNew(task) && task.status.state === TaskState.RUNNING).length;
}

const KINDS: Readonly<Record<string, Parameters<typeof cutOff>>> = {
  "a single replica": [],
  "the policy empty": [{ onVolumeUnavailable: VolumePolicy.EMPTY }],
  "a volume per slot": [{ replicas: 2 }, { ...NFS, source: "share-{{.Task.Slot}}" }],
  "a job": [JOB],
};

for (const [name, kind] of Object.entries(KINDS))
  test(`with ${name}, the successor waits, and the task is never orphaned`, () => {
    const [cluster, task] = cutOff(...kind);
    cluster.nowMs += 7 * 86_400_000;
    cluster.newLeader();
    cluster.settle();
    assert.match(cluster.reasonOf("db"), WAITS);
    assert.equal(startedElsewhere(cluster, task), 0);
    assert.ok(isAwaitedWriter(cluster.view, cluster.view.tasks.get(task.id) ?? task));
    cluster.setAvailability(task.nodeId, NodeSpec_Availability.DRAIN, { force: true });
    cluster.settle();
    assert.equal(startedElsewhere(cluster, task), 1);
  });

const CHANGES: Readonly<Record<string, (cluster: VolumeCluster, task: NormalizedTask) => unknown>> = {
  "an update": (cluster) => cluster.forceUpdate("db"),
  "a drain": (cluster, { nodeId }) => cluster.setAvailability(nodeId, NodeSpec_Availability.DRAIN),
  "scaling to 0 and back": (cluster) => {
    cluster.scale("db", 0);
    cluster.settle();
    cluster.scale("db", 1);
  },
  "removing and recreating the service": (cluster) => {
    cluster.removeService("db");
    cluster.settle();
    cluster.createService("again", specOf("db", [NFS]));
  },
};

for (const [name, change] of Object.entries(CHANGES))
  test(`${name} does not end the wait`, () => {
    const [cluster, task] = cutOff();
    change(cluster, task);
    cluster.settle();
    assert.equal(startedElsewhere(cluster, task), 0);
    assert.ok(isAwaitedWriter(cluster.view, cluster.view.tasks.get(task.id) ?? task));
  });

const RELEASES: typeof CHANGES = {
  "the node is removed": (cluster, { nodeId }) => cluster.commit((tx) => tx.nodes.remove(nodeId)),
  "the node reports that it has stopped": (cluster, task) => {
    cluster.bringBack(task.nodeId);
    cluster.setAvailability(task.nodeId, NodeSpec_Availability.PAUSE);
    cluster.report(task, TaskState.FAILED);
  },
  "the mount allows several writers": (cluster) =>
    cluster.updateService("db", (spec) => withMounts(spec, [{ ...NFS, volumeShared: true }])),
};

for (const [name, release] of Object.entries(RELEASES))
  test(`the successor starts once ${name}`, () => {
    const [cluster, task] = cutOff();
    cluster.exempt.add("db");
    release(cluster, task);
    cluster.settle();
    assert.equal(startedElsewhere(cluster, task), 1);
  });

test("replicas that write to one shared volume anyway are replaced", () => {
  const cluster = new VolumeCluster();
  cluster.exempt.add("web");
  const task = cluster.start("web", [NFS], { replicas: 2 });
  cluster.lose(task.nodeId);
  cluster.settle();
  assert.equal(startedElsewhere(cluster, task), 1);
});

test("the alert for the node names the service that waits, and the way out", () => {
  const [cluster, { nodeId }] = cutOff();
  const finding = CATALOG.alertChecks
    .find(({ event }) => event === "node-down")
    ?.find(cluster.view, nodeId, cluster.nowMs);
  assert.match(JSON.stringify(finding), /db may still write to shared storage there.*node drain --force host-./);
});

test("a drain that was forced before the node was lost confirms nothing, until it is repeated", () => {
  const cluster = new VolumeCluster();
  const task = cluster.start("db", [NFS]);
  const idle = task.nodeId === "c" ? "b" : "c";
  cluster.stubborn.add("db");
  for (const id of [task.nodeId, idle]) {
    cluster.setAvailability(id, NodeSpec_Availability.DRAIN, { force: true });
    cluster.settle();
    cluster.commit(nodeState(id, { state: NodeStatus_State.DOWN, message: "", stale: () => false }));
  }
  cluster.settle();
  assert.equal(startedElsewhere(cluster, task), 0);
  assert.equal(cluster.view.nodes.get(idle)?.spec.drainForce, true);
  cluster.setAvailability(task.nodeId, NodeSpec_Availability.DRAIN, { force: true });
  cluster.settle();
  assert.equal(startedElsewhere(cluster, task), 1);
});

for (const [name, giveUp] of Object.entries({
  "is scaled to 0": (cluster: VolumeCluster) => cluster.scale("db", 0),
  "drops the mount": (cluster: VolumeCluster) => cluster.updateService("db", (spec) => withMounts(spec, [])),
}))
  test(`a service that takes over the storage waits for the lost writer of one that ${name}`, () => {
    const [cluster, task] = cutOff();
    giveUp(cluster);
    cluster.createService("heir", specOf("heir", [NFS]));
    cluster.settle();
    assert.match(cluster.reasonOf("heir"), WAITS);
    cluster.setAvailability(task.nodeId, NodeSpec_Availability.DRAIN, { force: true });
    cluster.settle();
    assert.equal(cluster.running("heir").length, 1);
  });

test("a service that writes beside the lost one anyway does not wait", () => {
  const [cluster, task] = cutOff();
  assert.notEqual(cluster.start("worker", [NFS]).nodeId, task.nodeId);
});
