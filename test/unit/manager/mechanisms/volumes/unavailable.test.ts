// Tests the `wait` and `empty` policies when a volume's home is down, drained or ineligible, and the operator's
// options.

import assert from "node:assert/strict";
import { test } from "node:test";
import { why } from "../../../../../manager/features/why/why.ts";
import { copyOn, putCopies, withHome, withoutHome } from "../../../../../manager/mechanisms/volumes/copies.ts";
import { drainWarnings } from "../../../../../manager/mechanisms/volumes/warnings.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { NodeSpec_Availability, VolumePolicy } from "../../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { VolumeCluster, local, specOf } from "../../../../support/clusters/volume-cluster.ts";

const { ACTIVE, DRAIN, PAUSE } = NodeSpec_Availability;
const DATA = local("data");

function label(cluster: VolumeCluster, id: string, labels: Record<string, string>): void {
  cluster.changeNode(id, (node) => ({ ...node, spec: { ...node.spec, labels } }));
}

/** A database on node a that may run on any node. */
function database(policy: VolumePolicy | "upgraded" = VolumePolicy.WAIT): VolumeCluster {
  const cluster = new VolumeCluster(policy);
  label(cluster, "a", { db: "yes" });
  cluster.start("db", [DATA], { constraints: ["node.labels.db==yes"] });
  for (const id of ["b", "c"]) label(cluster, id, { db: "yes" });
  return cluster;
}

type Change = (cluster: VolumeCluster) => void;
const TROUBLES: Readonly<Record<string, readonly [Change, Change, RegExp]>> = {
  down: [(c) => c.lose("a"), (c) => c.bringBack("a"), /which is down: bring host-a back/],
  drained: [(c) => c.setAvailability("a", DRAIN), (c) => c.setAvailability("a", ACTIVE), /which is drained: activate/],
  "no longer eligible": [(c) => label(c, "a", {}), (c) => label(c, "a", { db: "yes" }), /constraints exclude/],
};

for (const [name, [begin, end, reason]] of Object.entries(TROUBLES)) {
  test(`under wait a task whose home is ${name} keeps running, says why, and is alone again afterwards`, async () => {
    const cluster = database();
    const task = cluster.first("db");
    begin(cluster);
    cluster.settle();
    assert.equal(cluster.first("db").id, task.id);
    assert.match(
      cluster.reasonOf("db"),
      /^volume data is on host-a, .*, or (start on an empty volume|leave the data behind) with "tsswarm /,
    );
    assert.match(cluster.reasonOf("db"), reason);
    const told = await why({ store: cluster.store, clock: new ManualClock() }, { ref: "db" }, LOCAL);
    assert.equal(told.tasks[0]?.reason, cluster.reasonOf("db"));
    cluster.newLeader();
    end(cluster);
    cluster.settle();
    assert.deepEqual(
      cluster.wanted("db").map(({ id }) => id),
      [task.id],
    );
  });

  test(`under wait an update does not stop a task whose home is ${name}`, () => {
    const cluster = database();
    const task = cluster.first("db");
    begin(cluster);
    cluster.forceUpdate("db");
    for (let round = 0; round < 20; round += 1) if (!cluster.run()) cluster.step();
    assert.equal(cluster.first("db").id, task.id);
    end(cluster);
    cluster.settle();
    assert.deepEqual([cluster.first("db").nodeId, cluster.first("db").spec.forceUpdate], ["a", 1]);
  });

  test(`under empty a task whose home is ${name} moves, says where the data stayed, and does not return to it`, () => {
    const cluster = database("upgraded");
    begin(cluster);
    cluster.settle();
    const { nodeId, volumes } = cluster.first("db");
    assert.equal(
      volumes?.warning,
      `the data of volume data stayed on host-a; the task uses a new, empty volume on host-${nodeId}`,
    );
    assert.deepEqual(cluster.copies("data"), ["a: stale", `${nodeId}: db`]);
    end(cluster);
    cluster.forceUpdate("db");
    cluster.settle();
    assert.equal(cluster.first("db").nodeId, nodeId);
  });

  test(`a task that waits for a home that is ${name} moves when the cluster's policy becomes empty`, () => {
    const cluster = database();
    begin(cluster);
    cluster.settle();
    cluster.commit((tx) => {
      for (const each of tx.clusters.all())
        tx.clusters.update({ ...each, spec: { ...each.spec, onVolumeUnavailable: VolumePolicy.EMPTY } });
    });
    cluster.settle();
    assert.notEqual(cluster.first("db").nodeId, "a");
  });
}

test("an update does not stop a task on a paused home, nor one that new constraints exclude", () => {
  const cluster = database();
  const task = cluster.first("db");
  cluster.setAvailability("a", PAUSE);
  cluster.forceUpdate("db");
  cluster.settle();
  assert.equal(cluster.first("db").id, task.id);
  const other = database();
  const before = other.first("db");
  other.updateService("db", () => specOf("db", [DATA], { constraints: ["node.id==b"] }));
  other.settle();
  assert.equal(other.first("db").id, before.id);
  assert.match(other.reasonOf("db"), /constraints exclude/);
});

test("drain --force stops the task, whose successor waits for the home", () => {
  const cluster = database();
  const node = (): ReturnType<typeof cluster.view.nodes.all>[number] => defined(cluster.view.nodes.get("a"), "a");
  assert.match(drainWarnings(cluster.view, node()).join(), /^db\.1 keeps running on host-a, .* volume data .*--force/);
  cluster.setAvailability("a", DRAIN, { force: true });
  assert.match(drainWarnings(cluster.view, node()).join(), /^db\.1 stops, and starts again only when host-a is active/);
  cluster.settle();
  assert.deepEqual(cluster.running("db"), []);
  assert.match(cluster.reasonOf("db"), /which is drained/);
  cluster.setAvailability("a", ACTIVE);
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "a");
});

test("a drain that is cancelled before the successor starts leaves the home where it was", () => {
  const cluster = database("upgraded");
  const task = cluster.first("db");
  cluster.fate = ({ id, status, desiredState }) =>
    id !== task.id && desiredState === TaskState.READY ? status.state : undefined;
  cluster.setAvailability("a", DRAIN);
  cluster.settle();
  assert.notEqual(cluster.follower(task)?.nodeId ?? "", "");
  cluster.setAvailability("a", ACTIVE);
  cluster.settle();
  assert.deepEqual([cluster.first("db").id, cluster.copies("data")], [task.id, ["a: db"]]);
});

test("under empty the services that share a volume move together", () => {
  const cluster = database("upgraded");
  cluster.start("app", [DATA]);
  cluster.start("web", [local("data", { readOnly: true })]);
  cluster.setAvailability("a", DRAIN);
  cluster.settle();
  const { nodeId } = cluster.first("db");
  assert.deepEqual([cluster.first("app").nodeId, cluster.first("web").nodeId], [nodeId, nodeId]);
  assert.deepEqual(cluster.copies("data"), ["a: stale", `${nodeId}: app db`]);
});

test("a task and its reader move to the copy that an operator chooses", () => {
  const cluster = database();
  cluster.start("web", [local("data", { readOnly: true })]);
  cluster.addCopy("data", "c", { stale: true });
  cluster.commit((tx) => putCopies(tx, withHome(tx, copyOn(tx, defined(tx.nodes.get("c"), "c"), "data"), ["db"])));
  cluster.settle();
  assert.deepEqual([cluster.first("db").nodeId, cluster.first("web").nodeId], ["c", "c"]);
  assert.deepEqual(cluster.copies("data"), ["a: stale", "c: db"]);
});

test("the task of a removed home waits until the home is given up, and then avoids older copies", () => {
  const cluster = database();
  cluster.addCopy("data", "b");
  cluster.removeNode("a");
  cluster.settle();
  assert.match(cluster.reasonOf("db"), /^volume data is on host-a, which was removed .*tsswarm volume forget data/);
  cluster.commit((tx) => putCopies(tx, withoutHome(tx, defined(tx.volumes.get("a.data"), "the home"))));
  cluster.settle();
  assert.deepEqual(cluster.copies("data"), ["b: stale", "c: db"]);
});

test("a reader waits too when the home was removed", () => {
  const cluster = database();
  cluster.start("web", [local("data", { readOnly: true })]);
  cluster.removeNode("a");
  cluster.settle();
  assert.deepEqual(cluster.running("web"), []);
  assert.match(cluster.reasonOf("web"), /^volume data is on host-a, which was removed/);
});

test("a task waits for a volume that is missing on its home, and names a stale copy that keeps it from its only node", () => {
  const cluster = database();
  cluster.commit((tx) => tx.volumes.update({ ...defined(tx.volumes.get("a.data"), "the home"), missing: true }));
  cluster.report(cluster.first("db"), TaskState.FAILED);
  cluster.addCopy("old", "b", { stale: true });
  cluster.createService("old", specOf("old", [local("old")], { constraints: ["node.id==b"] }));
  cluster.settle();
  assert.match(cluster.reasonOf("db"), /^volume data is missing on host-a/);
  assert.match(cluster.reasonOf("old"), /^volume old on host-b is a stale copy/);
});

test("a home that is down is not pruned from the cluster while a service waits for it", () => {
  const cluster = database();
  cluster.commit((tx) => {
    for (const each of tx.clusters.all())
      tx.clusters.update({ ...each, spec: { ...each.spec, nodePruneAfterMs: 60_000 } });
  });
  cluster.scale("db", 0);
  cluster.settle();
  for (const id of ["a", "b"]) cluster.lose(id);
  cluster.settle();
  assert.deepEqual(
    cluster.view.nodes
      .all()
      .map(({ id }) => id)
      .sort(),
    ["a", "c"],
  );
});
