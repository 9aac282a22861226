// Tests that a task returns to its newest data despite other services, former users of the volume or a late policy
// change.

import assert from "node:assert/strict";
import { test } from "node:test";
import { migrateState } from "../../../../../manager/lifecycle/migrations/run.ts";
import { NodeSpec_Availability, VolumePolicy } from "../../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { VolumeCluster, local, specOf } from "../../../../support/clusters/volume-cluster.ts";

const { ACTIVE, DRAIN } = NodeSpec_Availability;
const DATA = local("data");

function reserving(spec: NormalizedServiceSpec, memoryBytes: number): NormalizedServiceSpec {
  return { ...spec, task: { ...spec.task, reservations: { ...spec.task.reservations, memoryBytes } } };
}

function drainAndActivate(cluster: VolumeCluster, nodeId: string): void {
  for (const availability of [DRAIN, ACTIVE]) {
    cluster.setAvailability(nodeId, availability);
    cluster.settle();
  }
}

type Change = (cluster: VolumeCluster) => void;

const SETTING_WAIT: Readonly<Record<string, Change>> = {
  service: (cluster) => cluster.updateService("db", (spec) => ({ ...spec, onVolumeUnavailable: VolumePolicy.WAIT })),
  cluster: (cluster) =>
    cluster.commit((tx) => {
      for (const each of tx.clusters.all())
        tx.clusters.update({ ...each, spec: { ...each.spec, onVolumeUnavailable: VolumePolicy.WAIT } });
    }),
};

for (const [name, setWait] of Object.entries(SETTING_WAIT))
  test(`setting wait on the ${name} cancels a move to an empty volume that has not started`, () => {
    const cluster = new VolumeCluster("upgraded");
    const task = cluster.start("db", [DATA]);
    cluster.fate = ({ desiredState, status }) =>
      status.state === TaskState.PREPARING && desiredState === TaskState.READY ? status.state : undefined;
    cluster.setAvailability("a", DRAIN);
    cluster.settle();
    setWait(cluster);
    cluster.settle();
    cluster.fate = () => undefined;
    cluster.settle();
    assert.deepEqual([cluster.first("db").id, cluster.copies("data")], [task.id, ["a: db"]]);
    assert.match(cluster.reasonOf("db"), /^volume data is on host-a, which is drained/);
  });

test("migrating to the policy wait replaces no task that started empty, and keeps it with its new data", async () => {
  const cluster = new VolumeCluster("upgraded");
  cluster.start("db", [DATA]);
  drainAndActivate(cluster, "a");
  const { id, nodeId } = cluster.first("db");
  assert.notEqual(nodeId, "a");
  cluster.commit((tx) => {
    for (const each of tx.clusters.all()) tx.clusters.update({ ...each, migratedLevel: undefined });
  });
  await migrateState(cluster.store);
  cluster.newLeader();
  cluster.settle();
  assert.equal(cluster.first("db").id, id);
  cluster.setAvailability(nodeId, DRAIN);
  cluster.settle();
  assert.equal(cluster.first("db").id, id);
  assert.match(cluster.reasonOf("db"), /^volume data is on host-., which is drained/);
});

const RESTARTS: Readonly<Record<string, Change>> = {
  "an update": (cluster) => cluster.forceUpdate("db"),
  "a crash": (cluster) => cluster.report(cluster.first("db"), TaskState.FAILED),
};

for (const [name, restart] of Object.entries(RESTARTS))
  for (const policy of [VolumePolicy.WAIT, "upgraded"] as const)
    test(`after ${name} a pending task does not take the room on the home (policy ${policy})`, () => {
      const cluster = new VolumeCluster(policy);
      cluster.start("db", [], reserving(specOf("db", [DATA]), 5e9));
      cluster.createService("web", reserving(specOf("web", [], { constraints: ["node.id==a"] }), 5e9));
      cluster.settle();
      restart(cluster);
      cluster.settle();
      assert.equal(cluster.first("db").nodeId, "a");
    });

test("under wait an update that reserves more than the home has does not stop the task", () => {
  const cluster = new VolumeCluster();
  const task = cluster.start("db", [DATA]);
  cluster.updateService("db", (spec) => reserving(spec, 9e9));
  cluster.settle();
  assert.equal(cluster.first("db").id, task.id);
  assert.match(cluster.reasonOf("db"), /^volume data is on host-a, which cannot take the task/);
  cluster.updateService("db", (spec) => reserving(spec, 7e9));
  cluster.settle();
  assert.equal(cluster.first("db").spec.reservations.memoryBytes, 7e9);
});

const LEAVING: Readonly<Record<string, readonly [Change, Change]>> = {
  "was removed": [(c) => c.removeService("old"), (c) => c.createService("old", specOf("old", [DATA]))],
  "no longer mounts it": [
    (c) => c.updateService("old", () => specOf("old", [])),
    (c) => c.updateService("old", () => specOf("old", [DATA])),
  ],
};

for (const [name, [leave, comeBack]] of Object.entries(LEAVING))
  test(`a copy that the data has left does not stay the home of a service that ${name}`, () => {
    const cluster = new VolumeCluster("upgraded");
    cluster.start("old", [DATA]);
    leave(cluster);
    cluster.start("db", [DATA]);
    drainAndActivate(cluster, "a");
    const { nodeId } = cluster.first("db");
    assert.deepEqual(cluster.copies("data"), ["a: stale", `${nodeId}: db old`]);
    assert.equal(cluster.start("backup", [local("data", { readOnly: true })]).nodeId, nodeId);
    comeBack(cluster);
    cluster.settle();
    assert.equal(cluster.first("old").nodeId, nodeId);
  });

test("a new service joins the home that is in use, and waits for a choice among abandoned ones", () => {
  const cluster = new VolumeCluster();
  cluster.start("one", [DATA], { constraints: ["node.id==a"] });
  cluster.addCopy("data", "b");
  cluster.start("two", [DATA], { constraints: ["node.id==b"] });
  cluster.removeService("one");
  assert.equal(cluster.start("app", [DATA]).nodeId, "b");
  for (const id of ["two", "app"]) cluster.removeService(id);
  cluster.createService("db", specOf("db", [DATA]));
  cluster.settle();
  assert.match(cluster.reasonOf("db"), /^volume data has data on host-a, host-b: use the copy/);
});
