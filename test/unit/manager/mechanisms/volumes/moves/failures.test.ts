// Tests moves that fail, before and after the commit, and drains that move volumes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { updateNode } from "../../../../../../manager/lifecycle/nodes/nodes.ts";
import { planDrainMoves } from "../../../../../../manager/lifecycle/volumes/plan-moves.ts";
import { simulateDrain } from "../../../../../../manager/features/simulation/dry-run.ts";
import { systemClock } from "../../../../../../proto/base/clock.ts";
import { storeReports } from "../../../../../../manager/mechanisms/volumes/reports.ts";
import { defined } from "../../../../../../proto/base/assert.ts";
import { seededRandom } from "../../../../../../proto/base/random.ts";
import { RestoreHold } from "../../../../../../proto/gen/objects.ts";
import { type NodeSpec, NodeSpec_Availability, VolumePolicy } from "../../../../../../proto/gen/specs.ts";
import { VolumeDisk, VolumeDisk_State } from "../../../../../../proto/gen/volumes.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { isPlaceholder } from "../../../../../../proto/model/volume/move.ts";
import type { NormalizedVolumeJob } from "../../../../../../proto/model/volume/objects.ts";
import {
  COMPLETE,
  COPYING,
  FAILED,
  FINISHING,
  MoveCluster,
  STARTING,
  STOPPING,
} from "../../../../../support/clusters/move-cluster.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";
import { leaderDefaults } from "../../../../../support/clusters/leader-defaults.ts";

const { ACTIVE, DRAIN } = NodeSpec_Availability;
const DATA = local("data");

function database(policy: VolumePolicy = VolumePolicy.EMPTY): MoveCluster {
  const cluster = new MoveCluster(policy);
  cluster.start("db", [DATA]);
  return cluster;
}

function failCopies(
  cluster: MoveCluster,
  error: string,
  when: (job: NormalizedVolumeJob) => boolean = () => true,
): void {
  cluster.jobFate = (job) => (job.work?.$case === "copy" && when(job) ? error : undefined);
}

const isFinal = ({ work }: NormalizedVolumeJob): boolean => work?.$case === "copy" && work.value.final;

const FAILURES: Readonly<Record<string, readonly [(cluster: MoveCluster) => void, RegExp]>> = {
  "a full disk": [(c) => failCopies(c, "not enough space"), /cannot copy volume data: not enough space/],
  "a lasting error": [(c) => failCopies(c, "connection reset"), /connection reset/],
  "a stalled copy": [(c) => failCopies(c, "hang"), /no progress for/],
  "a lost target": [(c) => c.lose("b"), /bring node host-b back/],
  "a removed target": [(c) => c.removeNode("b"), /host-b was removed/],
  "a cancellation": [(c) => c.cancel("data"), /cancelled/],
  "a new constraint": [
    (c) => c.updateService("db", () => specOf("db", [DATA], { constraints: ["node.id!=b"] })),
    /constraint node\.id!=b is not met/,
  ],
  "another volume": [
    (c) => {
      c.addDisk("more", "a");
      c.updateService("db", () => specOf("db", [DATA, local("more")]));
    },
    /now also uses volume more/,
  ],
};

for (const [name, [act, reason]] of Object.entries(FAILURES)) {
  test(`${name} before the commit leaves the task running at the source`, () => {
    for (const phase of [COPYING, STOPPING, FINISHING]) {
      const cluster = database();
      const id = cluster.move("data", "b");
      cluster.reach(id, phase);
      cluster.step();
      act(cluster);
      cluster.settle();
      assert.equal(cluster.moveOf(id).phase, FAILED);
      assert.match(cluster.moveOf(id).error, reason);
      assert.deepEqual(
        cluster.wanted("db").map(({ nodeId, restarts, status }) => [nodeId, restarts, status.state]),
        [["a", 0, TaskState.RUNNING]],
      );
      assert.deepEqual(cluster.copies("data"), ["a: db"]);
      assert.deepEqual(cluster.view.volumeJobs.all(), []);
    }
  });
}

test("an image that the target cannot pull fails the move without touching the task", () => {
  const cluster = database();
  const task = cluster.first("db");
  cluster.fate = (each) => (isPlaceholder(each) ? TaskState.REJECTED : undefined);
  const id = cluster.move("data", "b");
  cluster.settle();
  assert.match(cluster.moveOf(id).error, /^node host-b cannot prepare db\.1/);
  assert.deepEqual(cluster.tasksOf("db"), [task]);
});

test("a copy that breaks for a few seconds is tried again", () => {
  const cluster = database();
  const until = cluster.nowMs + 10_000;
  failCopies(cluster, "the daemon is stopping", (job) => isFinal(job) && cluster.nowMs < until);
  const id = cluster.move("data", "b");
  cluster.settle();
  assert.equal(cluster.moveOf(id).phase, COMPLETE);
});

test("a task that does not exit is never copied finally, and the move gives up", () => {
  const cluster = database();
  cluster.stubborn.add("db");
  const id = cluster.move("data", "b");
  cluster.settle();
  assert.equal(cluster.moveOf(id).error, "timed out waiting for db.1 to stop");
  cluster.stubborn.clear();
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "a");
});

test("under empty, a task whose source is lost during the final copy waits for it", () => {
  const cluster = database();
  const id = cluster.move("data", "b");
  cluster.reach(id, FINISHING);
  cluster.lose("a");
  cluster.settle();
  assert.deepEqual(cluster.running("db"), []);
  cluster.bringBack("a");
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "a");
});

test("removing the volume fails the move, which does not bring the home back", () => {
  const cluster = database(VolumePolicy.WAIT);
  cluster.scale("db", 0);
  cluster.settle();
  const id = cluster.move("data", "b");
  cluster.reach(id, FINISHING);
  const removal = { name: "data", removed: true, present: false, hasData: false, shared: false };
  cluster.commit((tx) => storeReports(tx, "a", [removal]));
  cluster.settle();
  assert.match(cluster.moveOf(id).error, /removed, given up or replaced/);
  assert.deepEqual(cluster.copies("data"), []);
});

test("a move in a restored state fails without giving the source a new epoch", () => {
  const cluster = database();
  const id = cluster.move("data", "b");
  cluster.reach(id, FINISHING);
  const restore = RestoreHold.create({ unreportedNodeIds: ["a", "b"] });
  cluster.commit((tx) => tx.clusters.update({ ...defined(tx.clusters.all()[0], "the cluster"), restore }));
  cluster.newLeader();
  cluster.run();
  assert.match(cluster.moveOf(id).error, /being restored/);
  assert.equal(cluster.view.volumes.get("a.data")?.activation, undefined);
});

test("a task that cannot start on the target fails the move with the way back, which works", () => {
  const cluster = database();
  const id = cluster.move("data", "b");
  cluster.reach(id, STARTING);
  while (cluster.disks.get("b.data") === undefined) cluster.step();
  assert.throws(() => cluster.cancel("data"), /already on host-b/);
  cluster.fate = ({ nodeId, status }) =>
    nodeId === "b" && status.state === TaskState.STARTING ? TaskState.FAILED : undefined;
  for (; cluster.moveOf(id).phase === STARTING; cluster.nowMs += 1_000) if (!cluster.run()) cluster.step();
  assert.match(cluster.moveOf(id).error, /^db\.1 keeps failing.*"tsswarm volume move data host-a"/);
  cluster.move("data", "a");
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "a");
});

async function setSpec(cluster: MoveCluster, id: string, change: Partial<NodeSpec>): Promise<void> {
  const { meta, spec } = defined(cluster.view.nodes.get(id), id);
  const deps = { store: cluster.store, members: () => [], random: seededRandom(meta.version) };
  await updateNode(deps, { id, version: meta.version, spec: { ...spec, drainMovesVolumes: undefined, ...change } });
}

test("a drain spreads the node's homes as planned, and its flag lasts as long as the drain", async () => {
  const cluster = new MoveCluster(VolumePolicy.EMPTY);
  for (const id of ["b", "c"]) cluster.setAvailability(id, DRAIN);
  for (const name of ["one", "two"]) cluster.start(name, [local(name)]);
  for (const id of ["b", "c"]) cluster.setAvailability(id, ACTIVE);
  const source = defined(cluster.view.nodes.get("a"), "a");
  const drained = [{ ...source, spec: { ...source.spec, availability: DRAIN, drainMovesVolumes: true } }];
  const options = { view: cluster.view, clock: systemClock, random: seededRandom(1), ...leaderDefaults() };
  const { moves } = await simulateDrain(options, drained, new AbortController().signal);
  const plan = planDrainMoves(cluster.view, drained, moves);
  assert.deepEqual(
    plan.map(({ target }) => (typeof target === "string" ? target : target.id)),
    ["b", "c"],
  );
  await setSpec(cluster, "a", { availability: DRAIN, drainMovesVolumes: true });
  assert.equal(cluster.view.volumeMoves.count(), 2);
  await setSpec(cluster, "a", { labels: { by: "an older client" } });
  cluster.newLeader();
  cluster.settle();
  assert.deepEqual([cluster.first("one").nodeId, cluster.first("two").nodeId].sort(), ["b", "c"]);
  await setSpec(cluster, "a", { availability: ACTIVE, drainMovesVolumes: true });
  assert.equal(cluster.view.nodes.get("a")?.spec.drainMovesVolumes, undefined);
});

test("a blocked drain suggests the flag, which then moves the task", () => {
  const cluster = database(VolumePolicy.WAIT);
  cluster.setAvailability("a", DRAIN);
  cluster.settle();
  assert.match(cluster.reasonOf("db"), /"tsswarm node drain --move-volumes host-a"/);
  cluster.drainWithVolumes("a");
  cluster.settle();
  assert.deepEqual(
    cluster.wanted("db").map(({ nodeId }) => nodeId),
    ["b"],
  );
});

test("a drain prefers a node with a replica, and tries another when that lacks space", () => {
  const cluster = database();
  cluster.reach(cluster.move("data", "b"), COMPLETE);
  const { epoch, lineage } = defined(cluster.disks.get("b.data"), "the home");
  cluster.addCopy("data", "c", { disk: VolumeDisk.create({ state: VolumeDisk_State.REPLICA, lineage, epoch }) });
  failCopies(cluster, "not enough space", ({ nodeId }) => nodeId === "c");
  cluster.drainWithVolumes("b");
  cluster.settle();
  const move = cluster.view.volumeMoves.all().find(({ drain }) => drain);
  assert.deepEqual([move?.phase, move?.triedNodeIds, move?.error], [COMPLETE, ["c"], ""]);
  assert.equal(cluster.first("db").nodeId, "a");
});

test("after a drain's move fails, the task runs on the drained node until the drain is requested again", async () => {
  for (const when of [isFinal, (): boolean => true]) {
    const cluster = database();
    failCopies(cluster, "not enough space", when);
    cluster.drainWithVolumes("a");
    cluster.settle();
    cluster.jobFate = () => undefined;
    cluster.nowMs += 30 * 86_400_000;
    cluster.newLeader();
    cluster.settle();
    assert.equal(cluster.first("db").nodeId, "a");
    assert.match(cluster.reasonOf("db"), /which is drained, and could not be moved: .*not enough space/);
    await setSpec(cluster, "a", { drainMovesVolumes: true });
    cluster.settle();
    assert.equal(cluster.first("db").nodeId, "b");
  }
});

test("ending a drain cancels its moves, and a forced drain moves the volume of a stopped task", () => {
  const cluster = database();
  cluster.drainWithVolumes("a");
  cluster.run();
  cluster.reach(cluster.view.volumeMoves.all()[0]?.id ?? "", FINISHING);
  cluster.setAvailability("a", ACTIVE);
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "a");
  cluster.changeNode("a", (node) => ({ ...node, spec: { ...node.spec, drainForce: true } }));
  cluster.drainWithVolumes("a");
  cluster.commit((tx) => tx.volumeMoves.remove(tx.volumeMoves.all()[0]?.id ?? ""));
  cluster.settle();
  assert.equal(cluster.first("db").nodeId, "b");
});

test("a leader whose clock is behind still limits the pause", () => {
  for (const fate of ["hang", "connection reset"]) {
    const cluster = database();
    failCopies(cluster, fate, isFinal);
    cluster.move("data", "b");
    while (cluster.run() || cluster.step());
    cluster.nowMs -= 86_400_000;
    const { nowMs } = cluster;
    cluster.newLeader();
    cluster.settle();
    assert.equal(cluster.first("db").nodeId, "a");
    assert.ok(cluster.first("db").runningAtMs - nowMs <= 120_000);
  }
});

test("removing the source fails a move before the commit, and the task never starts empty", () => {
  for (const phase of [COPYING, STOPPING, FINISHING, STARTING]) {
    const cluster = database(VolumePolicy.WAIT);
    const id = cluster.move("data", "b");
    cluster.reach(id, phase);
    cluster.removeNode("a");
    cluster.settle();
    assert.deepEqual(
      [cluster.moveOf(id).phase, cluster.running("db").map(({ nodeId }) => nodeId)],
      phase === STARTING ? [COMPLETE, ["b"]] : [FAILED, []],
    );
    assert.deepEqual(cluster.view.volumeJobs.all(), []);
  }
});

const BEFORE_ACTIVATION: Readonly<Record<string, (cluster: MoveCluster) => void>> = {
  "node host-b is down": (cluster) => cluster.lose("b"),
  "node host-b was removed": (cluster) => cluster.removeNode("b"),
  "it was cancelled": (cluster) => cluster.cancel("data"),
  "the disk is full": (cluster) => {
    cluster.jobFate = ({ nodeId }) => (nodeId === "b" ? "the disk is full" : undefined);
  },
};

for (const [error, cause] of Object.entries(BEFORE_ACTIVATION))
  test(`a committed move that fails because ${error} returns to the source, and does not finish later`, () => {
    const cluster = database();
    const id = cluster.move("data", "b");
    cluster.reach(id, STARTING);
    cause(cluster);
    cluster.settle();
    assert.deepEqual([cluster.moveOf(id).error, cluster.moveOf(id).committed], [error, false]);
    assert.equal(cluster.first("db").nodeId, "a");
    if (cluster.view.nodes.get("b") === undefined) return;
    cluster.jobFate = () => undefined;
    cluster.bringBack("b");
    cluster.nowMs += 120_000;
    cluster.settle();
    assert.deepEqual([cluster.copies("data"), cluster.disks.has("b.data")], [["a: db"], false]);
    cluster.move("data", "b");
    cluster.settle();
    assert.equal(cluster.first("db").nodeId, "b");
  });

test("a move waits for its target to retire the copy that an earlier move left, which has not diverged", () => {
  for (const [earlier, target] of [
    ["undone", "b"],
    ["complete", "a"],
  ] as const) {
    const cluster = database();
    cluster.jobFate = ({ work }) => (work?.$case === "retire" ? "hang" : undefined);
    cluster.reach(cluster.move("data", "b"), STARTING);
    const { epoch, lineage } = defined(cluster.view.volumes.get("b.data")?.activation, "the activation");
    if (earlier === "undone") cluster.lose("b");
    cluster.settle();
    if (earlier === "undone") {
      cluster.bringBack("b");
      cluster.addDisk("data", "b", { epoch, lineage });
    }
    cluster.newLeader();
    const id = cluster.move("data", target);
    while (cluster.run() || cluster.step());
    assert.equal(cluster.moveOf(id).waiting, `host-${target} to retire its earlier copy of volume data`);
    assert.deepEqual(
      cluster.view.volumeJobs.all().map(({ work }) => work?.$case === "retire" && !work.value.diverged),
      [true],
    );
    cluster.jobFate = () => undefined;
    cluster.settle();
    assert.equal(cluster.first("db").nodeId, target);
  }
});

test("a move to a node whose copy has diverged is rejected at once", () => {
  const cluster = database();
  cluster.reach(cluster.move("data", "b"), COMPLETE);
  const { lineage } = defined(cluster.disks.get("b.data"), "the home");
  cluster.addCopy("data", "c", {
    disk: VolumeDisk.create({ state: VolumeDisk_State.RETIRED, lineage, diverged: true }),
  });
  assert.throws(() => cluster.move("data", "c"), /on host-c may have changes that the current copy lacks/);
});
