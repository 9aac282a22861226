// Tests `volume move` on the leader: its phases, what moves together, and what it rejects.

import assert from "node:assert/strict";
import { test } from "node:test";
import { stagedIdOf } from "../../../../../../proto/model/volume/jobs.ts";
import { startMove } from "../../../../../../manager/lifecycle/volumes/move.ts";
import { why } from "../../../../../../manager/features/why/why.ts";
import { serviceProgressOf } from "../../../../../../manager/lifecycle/stacks/rollout/service-progress.ts";
import { defined } from "../../../../../../proto/base/assert.ts";
import { NodeSpec_Availability, Resources, VolumePolicy } from "../../../../../../proto/gen/specs.ts";
import { isCompleted } from "../../../../../../proto/model/service/update-plan.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { isPlaceholder } from "../../../../../../proto/model/volume/move.ts";
import { ManualClock } from "../../../../../support/time/manual-clock.ts";
import {
  COMPLETE,
  COPYING,
  FINISHING,
  MoveCluster,
  PREPARING,
  STARTING,
  STOPPING,
} from "../../../../../support/clusters/move-cluster.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { local, specOf } from "../../../../../support/clusters/volume-cluster.ts";

const DATA = local("data");
const JOB = {
  mode: { $case: "replicatedJob", value: { maxConcurrent: 1, totalCompletions: 1, schedule: undefined } },
} as const;

function database(policy?: VolumePolicy): MoveCluster {
  const cluster = new MoveCluster(policy);
  assert.equal(cluster.start("db", [DATA]).nodeId, "a");
  return cluster;
}

for (const [name, policy] of Object.entries({ wait: VolumePolicy.WAIT, empty: VolumePolicy.EMPTY })) {
  test(`under ${name} a move runs the task on the target, without a timer or a restart, and can go back`, () => {
    const cluster = database(policy);
    const { nowMs } = cluster;
    cluster.reach(cluster.move("data", "b"), COMPLETE);
    assert.equal(cluster.nowMs, nowMs);
    cluster.settle();
    assert.deepEqual(cluster.copies("data"), ["a: stale", "b: db"]);
    assert.deepEqual(
      cluster.tasksOf("db").map(({ nodeId, restarts, status }) => [nodeId, restarts, status.state]),
      [
        ["a", 0, TaskState.SHUTDOWN],
        ["b", 0, TaskState.RUNNING],
      ],
    );
    assert.equal(cluster.service("db").updateStatus, undefined);
    assert.deepEqual(cluster.view.volumeJobs.all(), []);
    cluster.reach(cluster.move("data", "a"), COMPLETE);
    assert.equal(cluster.first("db").nodeId, "a");
  });
}

test("nothing is copied or stopped until the target has the image, and why explains both waits", async () => {
  const cluster = database();
  const reason = async (): Promise<string | undefined> =>
    (await why({ store: cluster.store, clock: new ManualClock() }, { ref: "db" }, LOCAL)).tasks[0]?.reason;
  cluster.fate = (task) => (isPlaceholder(task) ? TaskState.PREPARING : undefined);
  const id = cluster.move("data", "b");
  while (cluster.run() || cluster.step());
  assert.equal(cluster.moveOf(id).phase, PREPARING);
  assert.equal(cluster.moveOf(id).waiting, "host-b to fetch the image of db.1");
  assert.equal(cluster.first("db").nodeId, "a");
  assert.match((await reason()) ?? "", /^it is waiting for volume data to move from host-a to host-b; it only fetches/);
  cluster.fate = () => undefined;
  cluster.reach(id, FINISHING);
  assert.equal(cluster.reasonOf("db"), "it is waiting for volume data to move from host-a to host-b");
  assert.equal(await reason(), cluster.reasonOf("db"));
});

test("volumes of one task move together, with the readers and running jobs that share them", () => {
  const cluster = new MoveCluster();
  cluster.jobEnd = () => undefined;
  cluster.start("db", [DATA, local("wal")]);
  cluster.start("reader", [local("wal", { readOnly: true })]);
  cluster.start("dump", [local("wal"), local("dumps")], JOB);
  cluster.start("other", [local("own")], { constraints: ["node.id==a"] });
  const id = cluster.move("data", "c");
  assert.deepEqual(cluster.moveOf(id).volumes, ["data", "dumps", "wal"]);
  cluster.reach(id, COMPLETE);
  cluster.settle();
  assert.deepEqual(
    ["db", "reader", "dump", "other"].map((name) => cluster.first(name).nodeId),
    ["c", "c", "c", "a"],
  );
});

test("a slot's volume moves alone, and two slots stop one after the other", () => {
  const cluster = new MoveCluster();
  cluster.start("db", [local("data{{.Task.Slot}}")], { replicas: 3 });
  const [, , third] = cluster.running("db");
  const check = cluster.afterRun;
  cluster.afterRun = (view) => {
    check(view);
    assert.ok(cluster.running("db").length >= 2);
  };
  cluster.move("data1", "c");
  cluster.move("data2", "c");
  cluster.settle();
  assert.deepEqual(
    cluster.running("db").map(({ nodeId }) => nodeId),
    ["c", "c", "c"],
  );
  assert.equal(cluster.running("db")[2]?.id, third?.id);
});

test("a volume without tasks moves, and its next task follows", () => {
  const cluster = database();
  cluster.addDisk("unused", "a");
  cluster.scale("db", 0);
  cluster.settle();
  for (const name of ["data", "unused"]) cluster.reach(cluster.move(name, "c"), COMPLETE);
  cluster.scale("db", 1);
  assert.equal(cluster.start("late", [local("unused")]).nodeId, "c");
  assert.equal(cluster.first("db").nodeId, "c");
});

test("a reader without a home follows its volume", () => {
  const cluster = new MoveCluster();
  cluster.addDisk("site", "a");
  assert.equal(cluster.start("web", [local("site", { readOnly: true })]).nodeId, "a");
  cluster.reach(cluster.move("site", "c"), COMPLETE);
  assert.equal(cluster.first("web").nodeId, "c");
});

const MEANWHILE: Readonly<Record<string, (cluster: MoveCluster) => void>> = {
  "an update": (cluster) => cluster.forceUpdate("db"),
  "a crash": (cluster) => cluster.report(defined(cluster.view.tasks.byNode("a")[0], "task"), TaskState.FAILED),
  "a new service": (cluster) => cluster.createService("late", specOf("late", [DATA])),
  "a job": (cluster) => cluster.createService("job", specOf("job", [DATA], JOB)),
  "a leader change": (cluster) => cluster.newLeader(),
  "scaling to 0 and back": (cluster) => {
    cluster.scale("db", 0);
    cluster.run();
    cluster.scale("db", 1);
  },
};

for (const [name, act] of Object.entries(MEANWHILE)) {
  test(`a move survives ${name} in any phase`, () => {
    for (const phase of [PREPARING, COPYING, STOPPING, FINISHING]) {
      const cluster = database(VolumePolicy.EMPTY);
      const id = cluster.move("data", "b");
      cluster.reach(id, phase);
      act(cluster);
      cluster.settle();
      assert.equal(cluster.moveOf(id).error, "");
      assert.equal(cluster.first("db").nodeId, "b");
      assert.equal(cluster.first("db").specVersion, cluster.service("db").specVersion);
      assert.doesNotMatch(cluster.service("db").updateStatus?.message ?? "", /paused|rollback/);
    }
  });
}

test("an update and a stack deployment finish during a long copy", () => {
  const cluster = database();
  cluster.jobFate = () => "hang";
  const id = cluster.move("data", "b");
  cluster.reach(id, COPYING);
  cluster.forceUpdate("db");
  for (let second = 0; second < 30; second += 1, cluster.nowMs += 1_000) while (cluster.run() || cluster.step());
  assert.equal(cluster.wanted("db").filter(isPlaceholder).length, 1);
  assert.ok(isCompleted(cluster.service("db").updateStatus));
  assert.equal(serviceProgressOf(cluster.view, cluster.service("db")).ready, 1);
  assert.equal(cluster.moveOf(id).phase, COPYING);
});

test("a move resolves an update whose new constraint excludes the home", () => {
  const cluster = database();
  cluster.updateService("db", () => specOf("db", [DATA], { constraints: ["node.id==c"] }));
  while (cluster.run() || cluster.step());
  assert.match(cluster.reasonOf("db"), /constraints exclude: .*"tsswarm volume move data host-c"/);
  cluster.reach(cluster.move("data", "c"), COMPLETE);
  assert.equal(cluster.first("db").nodeId, "c");
});

test("a long copy is repeated before the tasks stop, but not forever", () => {
  const cluster = database();
  cluster.jobFate = () => {
    cluster.nowMs += 60_000;
    return undefined;
  };
  const id = cluster.move("data", "b");
  cluster.reach(id, STOPPING);
  assert.equal(cluster.moveOf(id).rounds, 3);
});

test("a node takes part in two moves at a time, and finished moves are pruned", () => {
  const cluster = new MoveCluster();
  const names = Array.from({ length: 52 }, (_, index) => `v${index}`);
  cluster.afterRun = (view) =>
    assert.ok(view.volumeMoves.all().filter(({ phase }) => phase >= COPYING && phase <= FINISHING).length <= 2);
  for (const name of names) cluster.addDisk(name, "a");
  for (const name of names) cluster.move(name, "b");
  cluster.settle();
  assert.ok(names.every((name) => cluster.disks.has(`b.${name}`)));
  assert.equal(cluster.view.volumeMoves.count(), 50);
  cluster.nowMs += 8 * 86_400_000;
  cluster.settle();
  assert.equal(cluster.view.volumeMoves.count(), 0);
});

function describe(cluster: MoveCluster, id: string, change: object): void {
  cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, ...change } }));
}

const REJECTED: readonly (readonly [(cluster: MoveCluster) => void, RegExp])[] = [
  [(c) => c.lose("a"), /host-a, which is down: bring host-a back/],
  [(c) => c.lose("b"), /node host-b takes no tasks .*bring node host-b back/],
  [(c) => c.setAvailability("b", NodeSpec_Availability.PAUSE), /make node host-b active/],
  [(c) => describe(c, "a", { volumeSupport: { rsync: false, restic: true, btrfs: true, drivers: [] } }), /lacks rsync/],
  [(c) => c.addCopy("data", "b"), /host-b already has another volume data/],
  [(c) => c.addCopy("data", "c", { homeOf: ["gone"] }), /has copies on host-a, host-c: choose one with --from/],
  [
    (c) => c.updateService("db", () => specOf("db", [DATA], { constraints: ["node.id!=b"] })),
    /constraint node\.id!=b is not met/,
  ],
  [(c) => c.updateService("db", (spec) => ({ ...spec, minAvailable: 1 })), /--min-available/],
  [(c) => c.createService("web", specOf("web", [DATA], { replicas: 2 })), /web has its own copy of volume data/],
  [(c) => c.move("data", "c"), /volume data is being moved to host-c/],
  [
    (c) => {
      describe(c, "b", { resources: Resources.create({ nanoCpus: 1e9, memoryBytes: 1e6 }) });
      c.updateService("db", (spec) => ({
        ...spec,
        task: { ...spec.task, reservations: { ...spec.task.reservations, memoryBytes: 1e9 } },
      }));
    },
    /host-b cannot run service db \(.*memory/,
  ],
];

test("a move that cannot work is rejected with the reason", () => {
  for (const [prepare, reason] of REJECTED) {
    const cluster = database();
    prepare(cluster);
    assert.throws(() => cluster.move("data", "b"), reason);
  }
  const cluster = database();
  cluster.addCopy("share", "a", { shared: true });
  assert.throws(() => cluster.move("share", "b"), /shared storage or belongs to a plugin/);
  assert.throws(() => cluster.move("nothing", "b"), /no node has a volume nothing/);
  assert.throws(() => cluster.move("data", "c", "b"), /node host-b has no volume data/);
  assert.throws(() => cluster.cancel("data"), /not being moved/);
  cluster.start(
    "big",
    Array.from({ length: 33 }, (_, index) => local(`v${index}`)),
  );
  assert.throws(() => cluster.move("v1", "a"), /33 volumes would have to move together/);
  assert.equal(cluster.move("data", "b"), cluster.move("data", "b"));
});

test("a repeated request succeeds once the task runs on the target, and never for an unusable copy", () => {
  const cluster = database();
  cluster.move("data", "b");
  cluster.settle();
  const repeat = (fromRef = ""): number =>
    cluster.commit((tx) => startMove(tx, { name: "data", nodeRef: "b", fromRef }, "again")).phase;
  assert.deepEqual([repeat(), repeat("a"), cluster.view.volumeMoves.count()], [COMPLETE, COMPLETE, 1]);
  assert.throws(() => cluster.move("data", "a", "a"), /is a stale copy/);
  cluster.report(cluster.first("db"), TaskState.FAILED);
  assert.equal(repeat(), STARTING);
  cluster.settle();
  assert.deepEqual([cluster.moveOf("again").phase, cluster.first("db").nodeId], [COMPLETE, "b"]);
  cluster.move("data", "c");
  assert.throws(repeat, /is being moved to host-c/);
  cluster.cancel("data");
  cluster.lose("b");
  assert.throws(repeat, /already on host-b, but node host-b is down/);
});

test("a service that is removed and deployed again during a move finds its data", () => {
  for (const phase of [PREPARING, COPYING, STOPPING, FINISHING, STARTING])
    for (const rounds of [1, 3, 30]) {
      const cluster = database(VolumePolicy.EMPTY);
      const id = cluster.move("data", "b");
      cluster.reach(id, phase);
      cluster.removeService("db");
      for (let round = 0; round < rounds; round += 1, cluster.step()) cluster.run();
      cluster.createService("db2", specOf("db", [DATA]));
      cluster.settle();
      assert.deepEqual([cluster.moveOf(id).error, cluster.first("db2").nodeId], ["", "b"]);
    }
});

test("volumes that move together do not share a staged copy, which is one directory on the node", () => {
  const cluster = new MoveCluster();
  const { nodeId } = cluster.start("db", [local("data"), local("logs")]);
  const id = cluster.move("data", nodeId === "a" ? "b" : "a");
  for (const phase of [COPYING, FINISHING, STARTING]) {
    cluster.reach(id, phase);
    const sharing = Map.groupBy(cluster.view.volumeJobs.all(), stagedIdOf).values();
    const volumes = [...sharing].map((jobs) => [...new Set(jobs.map(({ volume }) => volume))].join());
    assert.deepEqual(volumes.sort(), ["data", "logs"]);
  }
  cluster.reach(id, COMPLETE);
});
