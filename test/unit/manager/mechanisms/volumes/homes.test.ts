// Tests that a task runs where its data is: how a volume gets its home, and how a task returns to it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { homeWarnings } from "../../../../../manager/mechanisms/volumes/warnings.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { NodeSpec_Availability, Resources, VolumePolicy } from "../../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { NFS, VolumeCluster, local, specOf } from "../../../../support/clusters/volume-cluster.ts";

const DATA = local("data");
const PER_SLOT = local("data-{{.Task.Slot}}");

/** A database on node b, the fullest node, so that the scheduler would otherwise choose any other. */
function crowded(policy: VolumePolicy | "upgraded"): VolumeCluster {
  const cluster = new VolumeCluster(policy);
  for (const id of ["a", "c"]) cluster.setAvailability(id, NodeSpec_Availability.PAUSE);
  cluster.exempt.add("filler");
  cluster.start("db", [DATA]);
  cluster.start("filler", [], { replicas: 4 });
  for (const id of ["a", "c"]) cluster.setAvailability(id, NodeSpec_Availability.ACTIVE);
  return cluster;
}

const EVENTS: Readonly<Record<string, (cluster: VolumeCluster) => string>> = {
  "a crash": (cluster) => (cluster.report(cluster.first("db"), TaskState.FAILED), "db"),
  "an update": (cluster) => (cluster.forceUpdate("db"), "db"),
  "scaling to 0 and back": (cluster) => {
    cluster.scale("db", 0);
    cluster.settle();
    cluster.scale("db", 1);
    return "db";
  },
  "removing the service and creating it again": (cluster) => {
    cluster.removeService("db");
    cluster.settle();
    cluster.createService("db-again", specOf("db", [DATA]));
    return "db-again";
  },
  "a power cut after which the home reports last": (cluster) => {
    cluster.report(cluster.first("db"), TaskState.FAILED);
    cluster.setState("b", NodeStatus_State.UNKNOWN);
    cluster.newLeader();
    cluster.settle();
    cluster.bringBack("b");
    return "db";
  },
};

for (const policy of [VolumePolicy.WAIT, "upgraded"] as const)
  for (const [event, happen] of Object.entries(EVENTS))
    test(`${event} puts the task back on its data in ${policy === "upgraded" ? "an upgraded" : "a new"} cluster`, () => {
      const cluster = crowded(policy);
      const before = cluster.first("db");
      const id = happen(cluster);
      cluster.settle();
      assert.notEqual(cluster.first(id).id, before.id);
      assert.equal(cluster.first(id).nodeId, "b");
      assert.deepEqual(cluster.copies("data"), ["b: db"]);
      assert.deepEqual(cluster.first(id).volumes?.required ?? [], policy === "upgraded" ? [] : ["data"]);
    });

test("an update waits for the reservation that the old task holds instead of leaving the data", () => {
  const cluster = new VolumeCluster("upgraded");
  const spec = specOf("db", [DATA]);
  const { nodeId } = cluster.start("db", [], {
    task: { ...spec.task, reservations: Resources.create({ nanoCpus: 6e9 }) },
  });
  cluster.forceUpdate("db");
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, nodeId);
});

test("each slot keeps its own volume, and scaling down gives up the highest slots", () => {
  const cluster = new VolumeCluster();
  cluster.start("db", [PER_SLOT], { replicas: 5 });
  const places = (): readonly string[] => cluster.running("db").map(({ nodeId, slot }) => `${slot} ${nodeId}`);
  const before = places();
  assert.equal(new Set(cluster.running("db").map(({ nodeId }) => nodeId)).size, 3);
  cluster.report(cluster.first("db"), TaskState.FAILED);
  cluster.scale("db", 2);
  cluster.settle();
  assert.deepEqual(places(), before.slice(0, 2));
  cluster.scale("db", 5);
  cluster.forceUpdate("db");
  cluster.settle();
  assert.deepEqual(places(), before);
});

test("the replica that stays after scaling up and down is the one on the home", () => {
  const cluster = crowded(VolumePolicy.WAIT);
  cluster.exempt.add("db");
  cluster.scale("db", 3);
  cluster.settle();
  cluster.report(cluster.first("db"), TaskState.FAILED);
  cluster.settle();
  cluster.scale("db", 1);
  cluster.settle();
  assert.deepEqual(
    cluster.running("db").map(({ nodeId }) => nodeId),
    ["b"],
  );
});

test("replicas that share a name, global services, jobs, readers and shared storage get no home", () => {
  const cluster = new VolumeCluster();
  for (const name of ["many", "global"]) cluster.exempt.add(name);
  cluster.start("many", [local("one")], { replicas: 3 });
  cluster.start("global", [local("two")], { mode: { $case: "global", value: {} } });
  cluster.start("reader", [local("three", { readOnly: true })]);
  cluster.start("nfs", [NFS]);
  cluster.start("per-node", [local("four-{{.Node.Hostname}}")]);
  const job = {
    $case: "replicatedJob",
    value: { maxConcurrent: 1, totalCompletions: 1, schedule: undefined },
  } as const;
  cluster.createService("job", specOf("job", [local("five")], { mode: job }));
  cluster.settle();
  assert.equal(cluster.tasksOf("job")[0]?.status.state, TaskState.COMPLETE);
  assert.deepEqual(cluster.view.volumes.all(), []);
});

test("writers, readers and jobs that share a volume run together, where all their constraints allow", () => {
  const cluster = new VolumeCluster();
  cluster.createService("web", specOf("web", [local("data", { readOnly: true })]));
  cluster.createService("app", specOf("app", [DATA]));
  cluster.createService("db", specOf("db", [DATA], { constraints: ["node.id==c"] }));
  cluster.settle();
  const job = {
    $case: "replicatedJob",
    value: { maxConcurrent: 1, totalCompletions: 1, schedule: undefined },
  } as const;
  cluster.createService("dump", specOf("dump", [DATA], { mode: job }));
  cluster.settle();
  assert.deepEqual(
    cluster.view.tasks.all().map(({ nodeId }) => nodeId),
    ["c", "c", "c", "c"],
  );
  assert.deepEqual(cluster.copies("data"), ["c: app db"]);
  assert.deepEqual(homeWarnings(cluster.view, cluster.service("app").spec), []);
});

test("with policy empty, services that their constraints keep apart each have a home, with a warning", () => {
  const cluster = new VolumeCluster("upgraded");
  cluster.start("one", [DATA], { constraints: ["node.id==a"] });
  const spec = specOf("two", [DATA], { constraints: ["node.id==b"] });
  assert.match(homeWarnings(cluster.view, spec).join(), /^services one and two mount volume data on different nodes/);
  const task = cluster.start("two", [DATA], { constraints: ["node.id==b"] });
  assert.match(task.volumes?.warning ?? "", /data of volume data stayed on host-a; .* empty volume on host-b/);
  assert.deepEqual(cluster.copies("data"), ["a: one", "b: two"]);
});

test("homes are derived from running tasks, and services on different copies keep them", () => {
  const cluster = new VolumeCluster("upgraded");
  const tasks = [
    cluster.start("one", [DATA], { constraints: ["node.id==a"] }),
    cluster.start("two", [DATA], { constraints: ["node.id==b"] }),
  ];
  for (const id of ["one", "two"])
    cluster.updateService(id, (spec) => ({
      ...spec,
      task: { ...spec.task, placement: { ...spec.task.placement, constraints: [] } },
    }));
  cluster.commit((tx) => tx.volumes.all().forEach(({ id }) => tx.volumes.remove(id)));
  cluster.newLeader();
  cluster.settle();
  assert.deepEqual(cluster.copies("data"), ["a: one", "b: two"]);
  assert.deepEqual(
    [cluster.first("one").id, cluster.first("two").id],
    tasks.map(({ id }) => id),
  );
  assert.match(homeWarnings(cluster.view, cluster.service("one").spec).join(), /\(one on host-a; two on host-b\)/);
});

test("a task that crashed before any home was stored returns to its node", () => {
  const cluster = crowded("upgraded");
  cluster.report(cluster.first("db"), TaskState.FAILED);
  cluster.commit((tx) => tx.volumes.remove("b.data"));
  cluster.newLeader();
  cluster.settle();
  assert.deepEqual(cluster.copies("data"), ["b: db"]);
});

test("a new service goes to the one copy that has data, and waits for a choice among several", () => {
  const cluster = new VolumeCluster();
  cluster.addCopy("data", "c");
  cluster.addCopy("data", "a", { stale: true });
  assert.equal(cluster.start("db", [DATA]).nodeId, "c");
  for (const id of ["a", "b"]) cluster.addCopy("other", id);
  cluster.createService("other", specOf("other", [local("other")]));
  cluster.settle();
  assert.match(
    cluster.reasonOf("other"),
    /^volume other has data on host-a, host-b: .*use other host-a".*use other host-b"$/,
  );
});

test("a volume that was created with a device on some nodes gets no home, and its task stays on those nodes", () => {
  const cluster = new VolumeCluster();
  for (const id of ["b", "c"]) cluster.addCopy("data", id, { shared: true, hasData: false });
  const { nodeId } = cluster.start("db", [DATA]);
  cluster.setAvailability(nodeId, NodeSpec_Availability.DRAIN);
  cluster.settle();
  assert.deepEqual([nodeId, cluster.first("db").nodeId].sort(), ["b", "c"]);
  assert.deepEqual(cluster.copies("data"), ["b: ", "c: "]);
});

test("a node that rejected the first task does not become the home", () => {
  const cluster = new VolumeCluster();
  cluster.fate = (task) =>
    task.nodeId !== "c" && task.status.state === TaskState.PREPARING ? TaskState.REJECTED : undefined;
  assert.equal(cluster.start("db", [DATA]).nodeId, "c");
  assert.deepEqual(cluster.copies("data"), ["c: db"]);
});

test("a node that reported the empty volume before rejecting the task does not become the home", () => {
  const cluster = new VolumeCluster();
  cluster.addCopy("data", "a", { hasData: false });
  cluster.fate = ({ nodeId, status }) =>
    nodeId === "a" && status.state === TaskState.PREPARING ? TaskState.REJECTED : undefined;
  const { nodeId } = cluster.start("db", [DATA]);
  assert.equal(cluster.tasksOf("db")[0]?.nodeId, "a");
  assert.deepEqual(cluster.copies("data"), ["a: ", `${nodeId}: db`]);
});

test("automatic rebalancing leaves tasks with data where they are", () => {
  const cluster = crowded(VolumePolicy.WAIT);
  const before = cluster.first("db");
  cluster.updateService("db", (spec) => ({ ...spec, rebalance: { automatic: true } }));
  cluster.settle();
  assert.deepEqual(
    cluster.tasksOf("db").map(({ id }) => id),
    [before.id],
  );
});
