// Under the policy `wait`, replicas that share a volume name go to the data first, and further ones start empty.

import assert from "node:assert/strict";
import { test } from "node:test";
import { forgetVolume } from "../../../../../../manager/lifecycle/volumes/forget.ts";
import { LoadBook } from "../../../../../../manager/mechanisms/placement/load-book.ts";
import { volumeFilter } from "../../../../../../manager/mechanisms/volumes/filter.ts";
import { homeWarnings } from "../../../../../../manager/mechanisms/volumes/warnings.ts";
import { defined } from "../../../../../../proto/base/assert.ts";
import { RecoveredVolume, Recovery, RecoveryBackup } from "../../../../../../proto/gen/recovery.ts";
import {
  NodeSpec_Availability,
  ServiceSpec,
  UpdateConfig_Order,
  VolumePolicy,
} from "../../../../../../proto/gen/specs.ts";
import { VolumeCopy } from "../../../../../../proto/gen/volumes.ts";
import { withMeta } from "../../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../../proto/model/task/state.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { CanaryCluster, mounting, routed } from "../../../../../support/clusters/canary-cluster.ts";
import { replicas } from "../../../../../support/clusters/update-cluster.ts";
import { type SpecOptions, VolumeCluster, local, specOf } from "../../../../../support/clusters/volume-cluster.ts";

const DATA = local("data");
const { autoscale } = ServiceSpec.create({ autoscale: { min: 1, max: 3 } });

/** Without its data, the scheduler would choose the nodes in alphabetical order. */
function web(options: SpecOptions, cluster = withData("c")): VolumeCluster {
  cluster.exempt.add("web");
  cluster.createService("web", specOf("web", [DATA], options));
  return cluster;
}

function withData(nodeIds: string): VolumeCluster {
  const cluster = new VolumeCluster();
  for (const id of nodeIds) cluster.addCopy("data", id);
  cluster.nowMs += 1_000;
  return cluster;
}

function nodesOf(cluster: VolumeCluster): string {
  cluster.settle();
  const ids = cluster.running("web").map(({ nodeId }) => nodeId);
  return ids.sort().join("");
}

test("replicas take the copies with data first, and the others spread", () => {
  assert.equal(nodesOf(web({ replicas: 2 })), "ac");
  assert.equal(nodesOf(web({ replicas: 2 }, withData("bc"))), "bc");
  assert.equal(nodesOf(web({ replicas: 6 })), "aabbcc");
  assert.equal(nodesOf(web({ replicas: 2, onVolumeUnavailable: VolumePolicy.EMPTY })), "ab");
  assert.equal(nodesOf(web({ mode: { $case: "global", value: {} } })), "abc");
});

for (const [name, order] of Object.entries({
  start: UpdateConfig_Order.START_FIRST,
  stop: UpdateConfig_Order.STOP_FIRST,
}))
  test(`an autoscaled service keeps its data through scaling and ${name}-first updates`, () => {
    const cluster = web({ autoscale, update: { ...specOf("web", []).update, order } });
    assert.equal(nodesOf(cluster), "c");
    cluster.scale("web", 2);
    assert.equal(nodesOf(cluster), "ac");
    cluster.addCopy("data", "a");
    cluster.forceUpdate("web");
    assert.equal(nodesOf(cluster), "ac");
    cluster.scale("web", 1);
    assert.equal(nodesOf(cluster), "c");
    cluster.newLeader();
    cluster.forceUpdate("web");
    assert.equal(nodesOf(cluster), "c");
  });

for (const options of [{}, { autoscale }])
  test(`scaling down keeps the replica on the oldest data (autoscaled: ${"autoscale" in options})`, () => {
    const cluster = web({ ...options, replicas: 3 }, withData(""));
    assert.equal(nodesOf(cluster), "abc");
    cluster.addCopy("data", "c");
    cluster.nowMs += 1_000;
    cluster.addCopy("data", "a");
    cluster.scale("web", 2);
    assert.equal(nodesOf(cluster), "ac");
    cluster.scale("web", 1);
    assert.equal(nodesOf(cluster), "c");
  });

test("scaling up and down does not switch to an older copy that has come back", () => {
  const cluster = web({ autoscale });
  cluster.lose("c");
  assert.equal(nodesOf(cluster), "a");
  cluster.addCopy("data", "a");
  cluster.bringBack("c");
  cluster.nowMs += 1_000;
  cluster.scale("web", 2);
  assert.equal(nodesOf(cluster), "ac");
  cluster.scale("web", 1);
  assert.equal(nodesOf(cluster), "a");
});

test("scaling up does not get around a lost home, until it is forgotten", () => {
  const cluster = web({});
  assert.equal(nodesOf(cluster), "c");
  cluster.removeNode("c");
  cluster.scale("web", 2);
  assert.equal(nodesOf(cluster), "");
  assert.match(cluster.reasonOf("web"), /^volume data is on .*"tsswarm volume forget data"/);
  cluster.commit((tx) => forgetVolume(tx, { name: "data", nodeRef: "", dryRun: false }));
  assert.equal(nodesOf(cluster), "ab");
});

test("a service that has spread from its home no longer depends on it", () => {
  const cluster = web({});
  assert.equal(nodesOf(cluster), "c");
  cluster.scale("web", 3);
  assert.equal(nodesOf(cluster), "abc");
  cluster.addCopy("data", "a", { hasData: false });
  cluster.removeNode("c");
  assert.equal(nodesOf(cluster), "aab");
  for (const task of cluster.running("web")) cluster.report(task, TaskState.FAILED);
  assert.equal(nodesOf(cluster), "aab");
});

test("only a service that sets the policy itself waits for a plain copy", () => {
  for (const onVolumeUnavailable of [VolumePolicy.DEFAULT, VolumePolicy.WAIT]) {
    const cluster = web({ replicas: 2, onVolumeUnavailable });
    cluster.lose("c");
    assert.equal(nodesOf(cluster), onVolumeUnavailable === VolumePolicy.WAIT ? "" : "ab");
    cluster.bringBack("c");
    assert.equal(nodesOf(cluster), onVolumeUnavailable === VolumePolicy.WAIT ? "ac" : "ab");
  }
});

test("replicas that have only run on one node wait for its data, unless the mount is per-node", () => {
  for (const options of [{ autoscale }, { replicas: 2 }])
    for (const volumePerNode of [undefined, true]) {
      const cluster = withData("");
      for (const id of "ab") cluster.lose(id);
      cluster.exempt.add("web");
      cluster.start("web", [{ ...DATA, volumePerNode }], options);
      cluster.addCopy("data", "c");
      const before = nodesOf(cluster);
      cluster.bringBack("a");
      cluster.lose("c");
      assert.equal(nodesOf(cluster), volumePerNode ? before.replaceAll("c", "a") : "");
      if (volumePerNode) continue;
      assert.match(cluster.reasonOf("web"), /^volume data is on host-c, which is down.*on-volume-unavailable empty/);
      cluster.bringBack("c");
      assert.match(nodesOf(cluster), /c/);
    }
});

test("a drain moves replicas that all ran on the first node of a cluster that has grown", () => {
  const cluster = withData("");
  for (const id of "ab") cluster.lose(id);
  cluster.exempt.add("web");
  cluster.start("web", [DATA], { replicas: 2 });
  cluster.addCopy("data", "c");
  assert.equal(nodesOf(cluster), "cc");
  cluster.bringBack("a");
  cluster.setAvailability("c", NodeSpec_Availability.DRAIN);
  assert.equal(nodesOf(cluster), "aa");
});

test("the last replica keeps running if its successor would wait", () => {
  const cluster = web({ autoscale, onVolumeUnavailable: VolumePolicy.WAIT });
  assert.equal(nodesOf(cluster), "c");
  const { task } = specOf("web", [DATA], { constraints: ["node.id==a"] });
  cluster.updateService("web", (spec) => ({ ...spec, task }));
  assert.equal(nodesOf(cluster), "c");
  assert.match(cluster.reasonOf("web"), /constraints exclude/);
});

test("rebalancing leaves a node's last replica with its data", () => {
  const cluster = web({ replicas: 2 });
  cluster.start("other", [], { replicas: 4, constraints: ["node.id==c"] });
  cluster.commit((tx) => tx.services.update({ ...cluster.service("web"), movesLeft: 3 }));
  assert.deepEqual([nodesOf(cluster), cluster.tasksOf("web").length], ["ac", 2]);
});

test("replicas wait for a restored volume, as the plan says, and ignore a stray one", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.addBackup({ volume: "data" });
  await cluster.ok("restore data --node c");
  cluster.setDisk("b.data", {});
  cluster.lose("c");
  web({ replicas: 2 }, cluster);
  assert.match(homeWarnings(cluster.view, cluster.service("web").spec).join(), /will wait, because volume data/);
  await cluster.pass();
  assert.match(cluster.reasonOf("web"), /^volume data is on host-c, which is down/);
  cluster.bringBack("c");
  await cluster.pass();
  assert.deepEqual(nodesOf(cluster), "bc");
});

test("in a recovery, replicas wait for each host's copy and then start there", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.addBackup({ volume: "data" });
  const backup = RecoveryBackup.create({ id: cluster.backups[0]?.id ?? "", destination: "disk" });
  const volumes = ["host-b", "host-c"].map((hostname) => RecoveredVolume.create({ name: "data", hostname, backup }));
  const recovery = Recovery.create({ volumes });
  cluster.commit((tx) => tx.clusters.update({ ...defined(tx.clusters.all()[0], "the cluster"), recovery }));
  cluster.lose("c");
  web({ replicas: 2 }, cluster);
  await cluster.pass();
  assert.match(cluster.reasonOf("web"), /waiting for the recovery of volume data/);
  cluster.bringBack("c");
  await cluster.pass(60_000);
  assert.deepEqual(nodesOf(cluster), "bc");
});

test("replicas that ran on stale copies restart without the home", () => {
  const cluster = web({});
  assert.equal(nodesOf(cluster), "c");
  for (const id of "ab") cluster.addCopy("data", id, { stale: true });
  cluster.scale("web", 3);
  assert.equal(nodesOf(cluster), "abc");
  cluster.removeNode("c");
  for (const task of cluster.running("web")) cluster.report(task, TaskState.FAILED);
  assert.equal(nodesOf(cluster), "aab");
});

test("without their history, replicas use the copies that they made after their lost home", () => {
  const cluster = web({});
  assert.equal(nodesOf(cluster), "c");
  cluster.scale("web", 3);
  assert.equal(nodesOf(cluster), "abc");
  cluster.nowMs += 1_000;
  cluster.addCopy("data", "b");
  cluster.scale("web", 0);
  assert.equal(nodesOf(cluster), "");
  cluster.removeNode("c");
  cluster.scale("web", 2);
  assert.equal(nodesOf(cluster), "ab");
});

test("replicas with data of their own do not wait for another service's home", () => {
  const cluster = withData("bc");
  cluster.start("db", [DATA], { constraints: ["node.id==c"] });
  assert.equal(nodesOf(web({ replicas: 2, constraints: ["node.id!=c"] }, cluster)), "ab");
});

for (const [kept, title] of Object.entries({
  a: "a running replica with data rather than one that cannot start on older data",
  c: "the only replica with data, even if it cannot start",
}))
  test(`scaling down keeps ${title}`, () => {
    const cluster = web({ autoscale, replicas: 2 });
    assert.equal(nodesOf(cluster), "ac");
    if (kept === "a") cluster.addCopy("data", "a");
    cluster.fate = ({ desiredState, nodeId, status }) =>
      nodeId === "c" && desiredState <= TaskState.RUNNING && status.state < TaskState.RUNNING
        ? status.state
        : undefined;
    cluster.report(cluster.first("web"), TaskState.FAILED);
    assert.equal(nodesOf(cluster), "a");
    cluster.scale("web", 1);
    assert.equal(nodesOf(cluster), kept === "a" ? "a" : "");
    cluster.fate = () => undefined;
    assert.equal(nodesOf(cluster), kept);
  });

test("slots that are updated together keep their own copies", () => {
  const cluster = web({ replicas: 3, update: { ...specOf("web", []).update, parallelism: 0 } }, withData(""));
  assert.equal(nodesOf(cluster), "abc");
  for (const id of "abc") cluster.addCopy("data", id, { homeOf: id === "c" ? ["web"] : [] });
  cluster.forceUpdate("web");
  cluster.settle();
  const slots = cluster.running("web").map(({ nodeId, slot }) => `${slot}${nodeId}`);
  assert.deepEqual(slots.sort(), ["1a", "2b", "3c"]);
});

test("a replica that starts empty warns if no other one has the data", () => {
  const cluster = web({ replicas: 2 });
  const warnings = (): unknown => cluster.running("web").flatMap(({ volumes }) => volumes?.warning ?? []);
  assert.deepEqual([nodesOf(cluster), warnings()], ["ac", []]);
  cluster.lose("c");
  cluster.settle();
  assert.deepEqual(warnings(), [
    "the data of volume data stayed on host-c; the task uses a new, empty volume on host-b",
  ]);
});

test("a promoted canary leaves the replica that has the data, whatever its slot", async () => {
  const cluster = new CanaryCluster();
  await cluster.create(routed, replicas(3), mounting({ source: "data", volumeShared: true }), (spec) => ({
    ...spec,
    onVolumeUnavailable: VolumePolicy.WAIT,
  }));
  const { fake, web: service } = cluster;
  const { nodeId } = defined(fake.running(service.id)[2], "the third replica");
  const copy = VolumeCopy.create({ id: `${nodeId}.data`, name: "data", nodeId, hasData: true, reported: true });
  fake.commit((tx) => tx.volumes.create(withMeta(copy)));
  await cluster.update([replicas(2)]);
  cluster.serve(5);
  await cluster.canary("good:2");
  cluster.serve(90);
  assert.equal(cluster.slots(), "1=good:2 3=good:2");
});

test("placing one more replica does not list all tasks of the service", (t) => {
  const cluster = web({ replicas: 3 });
  cluster.settle();
  const task = { ...cluster.first("web"), slot: 4 };
  const book = new LoadBook();
  book.sync(cluster.view);
  const byService = t.mock.method(cluster.view.tasks, "byService");
  volumeFilter({ tx: cluster.view, book, task, filters: [] });
  assert.equal(byService.mock.callCount(), 0);
});
