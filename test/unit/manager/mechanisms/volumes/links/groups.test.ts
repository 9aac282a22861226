// Followers and the users of a single-copy volume stay together through drains, moves, failures and restores.

import assert from "node:assert/strict";
import { test } from "node:test";
import { whyNotPlaced } from "../../../../../../manager/features/why/placement.ts";
import { LoadBook } from "../../../../../../manager/mechanisms/placement/load-book.ts";
import { planMoves } from "../../../../../../manager/mechanisms/orchestrator/rebalance-plan.ts";
import { defined } from "../../../../../../proto/base/assert.ts";
import { NodeSpec_Availability, VolumePolicy } from "../../../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../../../../proto/model/objects.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { volumeErrorOf } from "../../../../../../proto/model/volume/wait.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { EpochCluster, replicated } from "../../../../../support/clusters/epoch-cluster.ts";
import { COMPLETE, COPYING, FINISHING, MoveCluster } from "../../../../../support/clusters/move-cluster.ts";
import { JOB, NFS, VolumeCluster, local, singleCopy, specOf } from "../../../../../support/clusters/volume-cluster.ts";

const { ACTIVE, DRAIN, PAUSE } = NodeSpec_Availability;
const follows = ["vpn"];
const NOT_B = { constraints: ["node.id!=b"] };
const PAIR = [specOf("vpn", []), specOf("app", [], { follows })];

/** Starts the services on node a. */
function started<T extends VolumeCluster>(cluster: T, specs: readonly NormalizedServiceSpec[]): T {
  cluster.exempt.add("web");
  for (const id of ["b", "c"]) cluster.setAvailability(id, PAUSE);
  for (const spec of specs) cluster.createService(spec.name, spec);
  cluster.settle();
  for (const id of ["b", "c"]) cluster.setAvailability(id, ACTIVE);
  cluster.nowMs += 1_000;
  return cluster;
}

/** Settles, and returns the node of each running task: "aab". */
function nodes(cluster: VolumeCluster): string {
  cluster.settle();
  const tasks = cluster.view.services.all().flatMap(({ id }) => cluster.running(id));
  return tasks.map(({ nodeId }) => nodeId).join("");
}

const GROUPS = {
  "replicas, readers and a job": [
    specOf("web", [singleCopy("data")], { replicas: 2 }),
    specOf("proxy", [singleCopy("data", { readOnly: true }), singleCopy("conf", { readOnly: true })]),
    specOf("job", [singleCopy("conf")], { ...JOB, ...NOT_B }),
  ],
  "a service with a volume and its followers": [
    specOf("vpn", [local("data")]),
    specOf("app", [local("conf")], { follows }),
    specOf("tool", [], { follows, ...NOT_B }),
  ],
  "a service and its followers with volumes": [
    specOf("vpn", [], NOT_B),
    specOf("app", [local("data")], { follows }),
    specOf("tool", [local("conf")], { follows }),
  ],
};

for (const [title, specs] of Object.entries(GROUPS)) {
  test(`${title} stay in a rebalance and a drain, and move as a whole`, () => {
    const cluster = started(new MoveCluster(), specs);
    const { view } = cluster;
    assert.deepEqual(planMoves(view, { book: LoadBook.of(view), services: view.services.all(), max: 9, now: 0 }), []);
    assert.throws(() => cluster.move("data", "b"), /node host-b cannot run service/);
    cluster.setAvailability("a", DRAIN);
    assert.equal(nodes(cluster), "aaa");
    for (const task of cluster.view.tasks.byNode("")) {
      const { reason } = whyNotPlaced(cluster.view, LoadBook.of(cluster.view), { task, room: 3 });
      for (const text of [reason, volumeErrorOf(task)]) assert.match(text ?? "", /is on host-a, which is drained/);
    }
    cluster.drainWithVolumes("a");
    cluster.run();
    const [move] = cluster.view.volumeMoves.all();
    cluster.reach(move?.id ?? "", COMPLETE);
    assert.deepEqual([move?.volumes, nodes(cluster)], [["conf", "data"], "ccc"]);
    cluster.setAvailability("a", ACTIVE);
    cluster.reach(cluster.move("conf", "a"), COMPLETE);
    assert.equal(nodes(cluster), "aaa");
  });

  test(`${title} return to a drained node when their move fails`, () => {
    const cluster = started(new MoveCluster(), specs);
    cluster.setAvailability("a", DRAIN);
    cluster.reach(cluster.move("data", "c"), FINISHING);
    cluster.cancel("data");
    assert.equal(nodes(cluster), "aaa");
  });

  test(`${title} are restored on one node that suits them all`, async (t) => {
    const cluster = started(await BackupCluster.open(t), specs);
    await cluster.pass();
    for (const volume of ["data", "conf"]) cluster.addBackup({ volume });
    cluster.removeNode("a");
    await cluster.pass();
    for (const volume of ["data", "conf"]) await cluster.ok(`restore ${volume} --overwrite`);
    assert.equal(nodes(cluster), "ccc");
  });
}

test("replicas share a single copy from the start and after scaling, and wait for it in any cluster", () => {
  const cluster = started(new VolumeCluster(VolumePolicy.EMPTY), []);
  const { nodeId } = cluster.start("web", [singleCopy("data")], { replicas: 3 });
  cluster.scale("web", 5);
  assert.equal(nodes(cluster), nodeId.repeat(5));
  cluster.lose(nodeId);
  assert.equal(nodes(cluster), "");
  cluster.bringBack(nodeId);
  assert.equal(nodes(cluster), nodeId.repeat(5));
});

test("a drain moves 32 linked volumes that only a finished job uses", () => {
  const mounts = Array.from({ length: 32 }, (_, index) => singleCopy(`v${index}`));
  const cluster = started(new MoveCluster(), [specOf("job", mounts, { ...JOB, ...NOT_B })]);
  cluster.drainWithVolumes("a");
  cluster.settle();
  for (const { source } of mounts) assert.deepEqual(cluster.copies(source), ["a: stale", "c: job"]);
});

test("a failover takes the volumes of followers along", () => {
  const specs = [specOf("vpn", [replicated("data")]), specOf("app", [replicated("conf")], { follows, ...NOT_B })];
  const cluster = started(new EpochCluster(), specs);
  cluster.settle(60_000);
  cluster.lose("a");
  cluster.settle(60_000);
  assert.equal(cluster.failover("data", { force: true }).replicas.length, 2);
  assert.equal(nodes(cluster), "cc");
});

const CHANGES: Readonly<Record<string, (cluster: VolumeCluster) => void>> = {
  "a drain": (cluster) => cluster.setAvailability("a", DRAIN),
  "the loss of its node": (cluster) => cluster.lose("a"),
  "a constraint of that service": (cluster) =>
    cluster.updateService("vpn", () => specOf("vpn", [], { constraints: ["node.id!=a"] })),
  "a constraint of its own": (cluster) =>
    cluster.updateService("app", () => specOf("app", [], { follows, constraints: ["node.id!=a"] })),
};

for (const [title, change] of Object.entries(CHANGES))
  test(`a follower moves with its service after ${title}`, () => {
    const cluster = started(new VolumeCluster(), PAIR);
    change(cluster);
    assert.match(nodes(cluster), /^(bb|cc)$/);
  });

test("an update stays beside the follower, which also restarts on a paused node", () => {
  const cluster = started(new VolumeCluster(), PAIR);
  cluster.forceUpdate("vpn");
  assert.equal(nodes(cluster), "aa");
  cluster.setAvailability("a", PAUSE);
  cluster.report(cluster.first("app"), TaskState.FAILED);
  assert.equal(nodes(cluster), "aa");
});

test("a drain stops neither task until both can run elsewhere", () => {
  const large = { memoryBytes: 5e9 };
  const cluster = started(new VolumeCluster(), [specOf("vpn", []), specOf("app", [NFS], { follows, ...large })]);
  cluster.start("other", [], { replicas: 2, ...large });
  const before = ["vpn", "app"].map((id) => cluster.first(id));
  cluster.setAvailability("a", DRAIN);
  cluster.settle();
  assert.match(cluster.reasonOf("vpn"), /2 nodes unsuitable for app/);
  cluster.fate = ({ serviceId, status }) => (serviceId === "vpn" ? status.state : undefined);
  cluster.removeService("other");
  cluster.settle();
  assert.deepEqual(
    ["vpn", "app"].map((id) => defined(cluster.running(id)[0], id)),
    before,
  );
  cluster.fate = () => undefined;
  assert.match(nodes(cluster), /^(bb|cc)$/);
});

test("a follower that fits nowhere does not stop its service, and one of a finished job runs", () => {
  const cluster = started(new VolumeCluster(), [
    specOf("vpn", []),
    specOf("app", [], { follows, constraints: ["node.id==x"] }),
    specOf("job", [], JOB),
  ]);
  cluster.start("late", [], { follows: ["job"] });
  assert.equal(cluster.first("vpn").nodeId, "a");
});

test("tasks without data leave a node that keeps rejecting them, despite a follower or an empty volume there", () => {
  const cluster = started(new VolumeCluster(), PAIR);
  cluster.fate = ({ nodeId, serviceId, status }) =>
    nodeId === "a" && serviceId !== "app" && status.state === TaskState.PREPARING ? TaskState.REJECTED : undefined;
  cluster.report(cluster.first("vpn"), TaskState.FAILED);
  cluster.addCopy("data", "a", { hasData: false });
  cluster.createService("job", specOf("job", [local("data")], JOB));
  assert.match(nodes(cluster), /^(bb|cc)$/);
  assert.ok(cluster.tasksOf("job").some(({ status }) => status.state === TaskState.COMPLETE));
});

test("a follower waits for a service that a forced drain stops during its move", () => {
  const cluster = started(new MoveCluster(), [specOf("vpn", [local("data")]), specOf("app", [], { follows })]);
  const id = cluster.move("data", "c");
  cluster.reach(id, COPYING);
  cluster.changeNode("a", (node) => ({ ...node, spec: { ...node.spec, availability: DRAIN, drainForce: true } }));
  cluster.reach(id, COMPLETE);
  assert.equal(nodes(cluster), "cc");
  assert.ok(cluster.tasksOf("app").every(({ nodeId }) => nodeId !== "b"));
});
