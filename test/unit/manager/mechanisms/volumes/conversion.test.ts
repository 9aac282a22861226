// Tests the conversion of plain volumes to a size during an update. The cluster checks in every step that each task has
// the newest data, and that a swap happens only while no container uses the volume.

import assert from "node:assert/strict";
import { test } from "node:test";
import { checkVolumeOptions } from "../../../../../manager/lifecycle/services/volume-options.ts";
import { checkVolumeSizes } from "../../../../../manager/lifecycle/services/volume-sizes.ts";
import { finishVolumeJobs } from "../../../../../manager/features/simulation/dry-run-jobs.ts";
import { PLAIN_VOLUMES } from "../../../../../manager/lifecycle/migrations/plain-volumes.ts";
import { migrateState } from "../../../../../manager/lifecycle/migrations/run.ts";
import { serviceProgressOf } from "../../../../../manager/lifecycle/stacks/rollout/service-progress.ts";
import { isConvertJob } from "../../../../../manager/mechanisms/volumes/conversion/jobs.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { UpdateStatus_State, VolumeSupport } from "../../../../../proto/gen/objects.ts";
import { type Mount, NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { VolumeDisk } from "../../../../../proto/gen/volumes.ts";
import { withMounts } from "../../../../../proto/model/image/mounted-images.ts";
import { MoveCluster } from "../../../../support/clusters/move-cluster.ts";
import { NFS, type SpecOptions, local, specOf } from "../../../../support/clusters/volume-cluster.ts";

const GIB = 2 ** 30;
const { COMPLETED, PAUSED, ROLLBACK_COMPLETED, UPDATING } = UpdateStatus_State;
const sized = (source = "data", size = "1G"): Mount => local(source, { volumeOptions: { size } });

function withEngines(): MoveCluster {
  const cluster = new MoveCluster();
  const volumeSupport = VolumeSupport.create({ btrfs: true, rsync: true });
  for (const { id } of cluster.view.nodes.all())
    cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, volumeSupport } }));
  return cluster;
}

function running(mount = local("data"), options: SpecOptions = {}): MoveCluster {
  const cluster = withEngines();
  cluster.start("db", [mount], options);
  return cluster;
}

function remount(cluster: MoveCluster, ...mounts: readonly Mount[]): void {
  cluster.nowMs += 1_000;
  cluster.updateService("db", (spec) => withMounts(spec, mounts));
}

function rest(cluster: MoveCluster): void {
  for (let round = 0; cluster.run() || cluster.step(); round++) assert.ok(round < 200, "the cluster comes to rest");
}

function hang(cluster: MoveCluster, phase: "early" | "final"): void {
  cluster.jobFate = (job) => (isConvertJob(job) && job.work.value.final === (phase === "final") ? "hang" : undefined);
}

const sizeOf = (cluster: MoveCluster, name = "data"): number =>
  cluster.view.volumes.byName(name)[0]?.disk?.capacityBytes ?? 0;
const stateOf = (cluster: MoveCluster): number | undefined => cluster.service("db").updateStatus?.state;
const jobsOf = (cluster: MoveCluster): number => cluster.view.volumeJobs.all().filter(isConvertJob).length;
const startedOf = (cluster: MoveCluster): number =>
  cluster.view.tasks.byService("db").filter(({ runningAtMs }) => runningAtMs > 0).length;

test("the task runs during the copy, stops once, and the old copy stays until its successor has been healthy", () => {
  const cluster = running();
  const old = cluster.first("db");
  hang(cluster, "early");
  remount(cluster, sized());
  rest(cluster);
  assert.deepEqual([cluster.first("db").id, stateOf(cluster)], [old.id, UPDATING]);
  assert.throws(() => cluster.move("data", "b"), /volume data is being converted/);
  hang(cluster, "final");
  rest(cluster);
  assert.match(cluster.reasonOf("db"), /waiting for host-a to convert volume data/);
  cluster.jobFate = () => undefined;
  rest(cluster);
  assert.deepEqual([sizeOf(cluster), jobsOf(cluster), cluster.running("db").length], [GIB, 1, 1]);
  cluster.settle();
  assert.deepEqual([stateOf(cluster), jobsOf(cluster), startedOf(cluster)], [COMPLETED, 0, 2]);
});

test("data that does not fit rolls the update back without stopping the task, and a larger size then works", () => {
  const cluster = running();
  const old = cluster.first("db");
  cluster.jobFate = () => "its files do not fit";
  remount(cluster, sized());
  cluster.settle();
  assert.deepEqual([cluster.first("db").id, stateOf(cluster), jobsOf(cluster)], [old.id, ROLLBACK_COMPLETED, 0]);
  assert.match(cluster.service("db").updateStatus?.reason ?? "", /volume data on host-a could not be converted: its/);
  cluster.jobFate = () => undefined;
  cluster.settle();
  assert.equal(sizeOf(cluster), 0);
  remount(cluster, sized("data", "2G"));
  cluster.settle();
  assert.deepEqual([stateOf(cluster), sizeOf(cluster)], [COMPLETED, 2 * GIB]);
});

for (const fate of ["disk error", "hang"])
  test(`the task returns to the plain volume after a final copy that ends in: ${fate}`, () => {
    const cluster = running();
    cluster.jobFate = (job) => (isConvertJob(job) && job.work.value.final ? fate : undefined);
    remount(cluster, sized());
    cluster.settle();
    assert.deepEqual([stateOf(cluster), sizeOf(cluster), jobsOf(cluster)], [ROLLBACK_COMPLETED, 0, 0]);
    assert.deepEqual(cluster.first("db").spec.container.mounts, [local("data")]);
    assert.equal(
      /the node may have just finished/.test(cluster.service("db").updateStatus?.reason ?? ""),
      fate === "hang",
    );
  });

test("a plan plays the conversion through", () => {
  const cluster = running();
  remount(cluster, sized());
  cluster.jobFate = () => "hang";
  for (let round = 0; round < 3; round++) {
    rest(cluster);
    cluster.commit((tx) => finishVolumeJobs(tx));
  }
  cluster.settle();
  assert.deepEqual([stateOf(cluster), sizeOf(cluster)], [COMPLETED, GIB]);
});

test("a rollback during the pause ends the conversion", () => {
  const cluster = running();
  hang(cluster, "final");
  remount(cluster, sized());
  rest(cluster);
  remount(cluster, local("data"));
  rest(cluster);
  assert.deepEqual([cluster.running("db").length, sizeOf(cluster), jobsOf(cluster)], [1, 0, 0]);
});

test("the old copy stays while no task runs", () => {
  const cluster = running();
  cluster.updateService("db", () => specOf("db", [sized()], { replicas: 0 }));
  cluster.settle();
  assert.deepEqual([stateOf(cluster), sizeOf(cluster), jobsOf(cluster)], [COMPLETED, GIB, 1]);
  cluster.updateService("db", () => specOf("db", [sized()]));
  cluster.settle();
  assert.equal(jobsOf(cluster), 0);
});

test("a new service starts only once its existing volume is converted, and fails if that is impossible", () => {
  for (const error of [undefined, "its files do not fit"]) {
    const cluster = withEngines();
    cluster.addDisk("data", "b");
    hang(cluster, "early");
    cluster.createService("db", specOf("db", [sized()]));
    rest(cluster);
    assert.match(cluster.reasonOf("db"), /to convert volume data/);
    cluster.jobFate = () => error;
    cluster.settle();
    assert.deepEqual([stateOf(cluster), sizeOf(cluster)], error === undefined ? [COMPLETED, GIB] : [PAUSED, 0]);
  }
});

test("another service on the volume stops for the swap, and returns", () => {
  const cluster = running();
  const reader = cluster.start("reader", [local("data", { readOnly: true })]);
  remount(cluster, sized());
  cluster.settle();
  assert.equal(sizeOf(cluster), GIB);
  assert.notEqual(cluster.first("reader").id, reader.id);
});

test("slots take turns", () => {
  const cluster = running(local("data{{.Task.Slot}}"), { replicas: 3 });
  const check = cluster.afterRun;
  cluster.afterRun = (view) => {
    check(view);
    assert.ok(cluster.running("db").length >= 2);
  };
  remount(cluster, sized("data{{.Task.Slot}}"));
  cluster.settle();
  assert.deepEqual(
    [stateOf(cluster), ...[1, 2, 3].map((n) => sizeOf(cluster, `data${n}`))],
    [COMPLETED, GIB, GIB, GIB],
  );
});

test("leader changes, failed jobs and rollbacks at any step lose no write and leave the task running", () => {
  for (let seed = 1; seed <= 12; seed++) {
    const random = seededRandom(seed);
    const chance = (oneIn: number): boolean => (random.bytes(1)[0] ?? 0) % oneIn === 0;
    const cluster = running();
    cluster.jobFate = () => (chance(6) ? "failed" : chance(2) ? "hang" : undefined);
    remount(cluster, sized());
    for (let step = 0; step < 30; step++) {
      if (chance(4)) cluster.newLeader();
      if (chance(25)) remount(cluster, chance(2) ? local("data") : sized());
      cluster.run();
      cluster.step();
    }
    cluster.settle();
    const isRequested = "size" in (cluster.service("db").spec.task.container.mounts[0]?.volumeOptions ?? {});
    assert.ok(!isRequested || sizeOf(cluster) === GIB, `seed ${seed}`);
    assert.deepEqual([cluster.running("db").length, jobsOf(cluster)], [1, 0], `seed ${seed}`);
  }
});

test("a service that 0.4.0 left on a plain volume keeps its task, and its next deploy converts the volume", async () => {
  const cluster = running();
  cluster.commit((tx) => {
    for (const each of tx.clusters.all()) tx.clusters.update({ ...each, migratedLevel: undefined });
  });
  remount(cluster, sized());
  cluster.settle();
  const task = cluster.first("db");
  await migrateState(cluster.store);
  cluster.newLeader();
  cluster.settle();
  assert.deepEqual([cluster.first("db").id, sizeOf(cluster)], [task.id, 0]);
  const listed = (): readonly string[] => [...(PLAIN_VOLUMES.oldBehavior?.(cluster.view) ?? [])].map(({ id }) => id);
  assert.deepEqual(listed(), ["volume-not-converted"]);
  hang(cluster, "early");
  remount(cluster, sized());
  rest(cluster);
  assert.equal(serviceProgressOf(cluster.view, cluster.service("db")).ready, 0);
  cluster.jobFate = () => undefined;
  cluster.settle();
  assert.deepEqual([stateOf(cluster), sizeOf(cluster), listed()], [COMPLETED, GIB, []]);
});

test("more replicas than the cluster has nodes are rejected, unless the service already has them", () => {
  const cluster = running();
  const count = cluster.view.nodes.count();
  const mount = (replicas: number, size = "1G"): Mount =>
    local("new", { volumeOptions: { size, replicas: String(replicas) } });
  const check = (each: Mount): void =>
    checkVolumeSizes(cluster.view, withMounts(cluster.service("db").spec, [each]), cluster.service("db"));
  check(mount(count));
  assert.throws(() => check(mount(count + 1)), /volume new needs \d nodes for its replicas, but the cluster has \d/);
  remount(cluster, mount(count + 1));
  check(mount(count + 1, "2G"));
});

test("options that the volume would not get are rejected", () => {
  const check = (cluster: MoveCluster, mount: Mount): void =>
    checkVolumeOptions(cluster.view, withMounts(cluster.service("db").spec, [mount]), cluster.service("db"));
  const cluster = running();
  check(cluster, sized());
  assert.throws(() => check(cluster, { ...NFS, source: "data" }), /is stored on the node, and cannot become other/);
  cluster.changeNode("a", (node) => ({ ...node, spec: { ...node.spec, availability: NodeSpec_Availability.PAUSE } }));
  assert.throws(() => check(cluster, sized()), /no task of service db could start there afterwards/);
  cluster.changeNode("a", (node) => ({ ...node, description: { ...node.description, engineVersion: "0.4.0" } }));
  assert.throws(() => check(cluster, sized()), /cannot be converted to a size: upgrade the node to 0\.5\.0 first/);

  const other = withEngines();
  other.createService("db", specOf("db", [], { replicas: 2 }));
  other.addCopy("plain", "a");
  other.addCopy("large", "a", { disk: VolumeDisk.create({ capacityBytes: 2 * GIB }) });
  other.addCopy("share", "a", { shared: true });
  assert.throws(() => check(other, sized("plain")), /cannot get a size, because no single replica or slot/);
  assert.throws(() => check(other, sized("large")), /cannot shrink from 2GiB to 1GiB: keep size=2G/);
  assert.throws(() => check(other, local("large", { volumeOptions: { size: "2G", replicas: "2" } })), /get replicas/);
  assert.throws(() => check(other, sized("share")), /already mounts other storage/);
  check(other, NFS);
});
