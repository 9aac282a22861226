// A volume restore waits for or stops what uses the volume, and one that has failed never takes effect.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { copyOn } from "../../../../../../manager/mechanisms/volumes/copies.ts";
import { activateCopy } from "../../../../../../manager/mechanisms/volumes/epochs/activate.ts";
import { defined } from "../../../../../../proto/base/assert.ts";
import { parseAutoscale } from "../../../../../../proto/fields/autoscale.ts";
import { VolumeRestore_Phase as Phase } from "../../../../../../proto/gen/backups.ts";
import { RestoreHold } from "../../../../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../../../../proto/gen/specs.ts";
import { VolumeJobStatus_State as State } from "../../../../../../proto/gen/volume-jobs.ts";
import { VERSION } from "../../../../../../proto/model/levels.ts";
import { STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { BackupCluster } from "../../../../../support/clusters/backup-cluster.ts";
import { replicated } from "../../../../../support/clusters/epoch-cluster.ts";
import { type SpecOptions, local, specOf } from "../../../../../support/clusters/volume-cluster.ts";

async function open(t: TestContext): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  for (const id of ["a", "b", "c"])
    cluster.changeNode(id, (node) => ({ ...node, description: { ...node.description, engineVersion: VERSION } }));
  return cluster;
}

/** Service db runs on node a with volume data, which has one backup. */
async function backedUp(t: TestContext, options?: SpecOptions): Promise<BackupCluster> {
  const cluster = await open(t);
  if (options?.mode?.$case === "global") cluster.exempt.add("db");
  cluster.start("db", [local("data")], options);
  await cluster.ok("backup data --node a");
  return cluster;
}

/** Reports for a silent node that it has reserved the volume, and how its download stands. */
async function download(cluster: BackupCluster, volume: string, outcome: State = State.SUCCEEDED): Promise<void> {
  for (const job of cluster.view.volumeJobs.byVolume(volume)) {
    if (job.work?.$case === "backup") continue;
    const state = job.work?.$case === "reserve" ? State.RUNNING : outcome;
    if (state === State.SUCCEEDED) cluster.disks.on(job.nodeId).run(job);
    const status = { ...job.status, state, doneBytes: 1, changedAtMs: cluster.nowMs };
    cluster.commit((tx) => tx.volumeJobs.update({ ...job, status }));
  }
  await cluster.pass();
}

/** Leaves the node silent, with the job of installing the copy. */
async function untilInstalling(cluster: BackupCluster, node: string, flags = " --stop"): Promise<void> {
  cluster.silent.add(node);
  await cluster.ok(`restore data --overwrite --node ${node} -d${flags}`);
  await download(cluster, "data");
  assert.deepEqual(phases(cluster), [Phase.INSTALLING]);
}

function installUnseen(cluster: BackupCluster): void {
  for (const { nodeId, work } of cluster.view.volumeJobs.all())
    if (work?.$case === "activate")
      cluster.setDisk(`${nodeId}.data`, { epoch: work.value.epoch, lineage: work.value.lineage });
}

async function heal(cluster: BackupCluster): Promise<void> {
  cluster.containers.clear();
  cluster.silent.clear();
  cluster.newLeader();
  for (const id of ["a", "b"]) cluster.bringBack(id);
  await cluster.pass(120_000);
}

const phases = ({ view }: BackupCluster): readonly Phase[] => view.volumeRestores.all().map(({ phase }) => phase);
const isRestored = ({ disks }: BackupCluster, id: string): boolean => (disks.get(id)?.epoch ?? 0) > 0;

function assertUntouched(cluster: BackupCluster, node: string): void {
  assert.deepEqual(
    [isRestored(cluster, `${node}.data`), cluster.copies("data"), cluster.jobs()],
    [false, ["a: db"], []],
  );
  assert.equal(cluster.first("db").nodeId, "a");
}

for (const node of ["a", "b"]) {
  const where = node === "a" ? "in place" : "on another node";

  test(`a standalone container fails a restore ${where} before any task is stopped`, async (t) => {
    const cluster = await backedUp(t);
    const { id } = cluster.first("db");
    cluster.containers.add("a.data");
    await cluster.fails(`restore data --overwrite --stop --node ${node}`, /on node host-a: a container uses/);
    await heal(cluster);
    assertUntouched(cluster, node);
    assert.equal(cluster.first("db").id, id);
  });

  test(`a failed installation ${where} is not repeated`, async (t) => {
    const cluster = await backedUp(t);
    cluster.scale("db", 0);
    await cluster.pass();
    await untilInstalling(cluster, node, "");
    assert.equal(cluster.view.volumes.get(`${node}.data`)?.activation, undefined);
    cluster.scale("db", 1);
    cluster.containers.add(`${node}.data`);
    cluster.silent.clear();
    await cluster.pass();
    assert.deepEqual(phases(cluster), [Phase.FAILED]);
    await heal(cluster);
    assertUntouched(cluster, node);
  });

  test(`the activation that a forgotten restore ${where} left is withdrawn`, async (t) => {
    const cluster = await backedUp(t);
    cluster.scale("db", 0);
    await cluster.pass();
    const options = { stagedId: "expired", overwrite: true, services: ["db"], now: cluster.nowMs };
    cluster.commit((tx) => activateCopy(tx, copyOn(tx, defined(tx.nodes.get(node), "the node"), "data"), options));
    cluster.scale("db", 1);
    await heal(cluster);
    assertUntouched(cluster, node);
  });

  for (const isLate of [false, true])
    test(`a restore ${where} that is cancelled ${isLate ? "too late" : "in time"} says so`, async (t) => {
      const cluster = await backedUp(t);
      await untilInstalling(cluster, node);
      if (isLate) installUnseen(cluster);
      const cancelling = cluster.cli("restore data --cancel");
      while (cluster.view.volumeRestores.all()[0]?.error === "") await cluster.pass();
      await cluster.pass();
      cluster.silent.clear();
      const { code, err, out } = await cancelling;
      assert.match(out + err, isLate ? /too late to cancel/ : /Cancelled the restore/);
      assert.equal(code, Number(isLate));
      await heal(cluster);
      if (isLate) assert.equal(cluster.first("db").nodeId, node);
      else assertUntouched(cluster, node);
    });
}

test("a restore whose home is lost while installing stays pending until the node says what happened", async (t) => {
  const cluster = await backedUp(t);
  await untilInstalling(cluster, "a");
  cluster.lose("a");
  const cancelling = cluster.fails("restore data --cancel", /still pending, because host-a does not respond/);
  for (let round = 0; round < 100; round += 1) await cluster.pass(10_000);
  await cancelling;
  assert.deepEqual(phases(cluster), [Phase.INSTALLING]);
  await heal(cluster);
  assert.deepEqual(phases(cluster), [Phase.FAILED]);
  assertUntouched(cluster, "a");
});

test("a copy that a lost node installed does not replace the home when it returns", async (t) => {
  const cluster = await backedUp(t);
  await untilInstalling(cluster, "b");
  installUnseen(cluster);
  cluster.lose("b");
  await cluster.pass();
  assert.deepEqual(phases(cluster), [Phase.FAILED]);
  const { id } = cluster.first("db");
  await heal(cluster);
  assert.deepEqual([cluster.first("db").id, cluster.states("data")], [id, ["a: active", "b: retired"]]);
});

for (const [kind, options] of Object.entries<SpecOptions>({
  replicated: {},
  autoscaled: { autoscale: parseAutoscale("min=0,max=1", "the policy") },
  global: { mode: { $case: "global", value: {} } },
}))
  test(`the suggested command restores under a service that is ${kind}, and leaves it unchanged`, async (t) => {
    const cluster = await backedUp(t, options);
    const { previousSpec, spec } = cluster.service("db");
    const before = cluster.running("db");
    const { err } = await cluster.cli("restore data --node a");
    await cluster.ok(/"tsswarm volume ([^"]+)"/.exec(err)?.[1] ?? err);
    assert.ok(isRestored(cluster, "a.data"));
    assert.deepEqual([cluster.service("db").spec, cluster.service("db").previousSpec], [spec, previousSpec]);
    const fresh = cluster.running("db").filter(({ id }) => !before.some((old) => old.id === id));
    assert.deepEqual([fresh.map(({ nodeId }) => nodeId), cluster.running("db").length], [["a"], before.length]);
  });

test("--stop does not stop a task that could not start again", async (t) => {
  const cluster = await backedUp(t);
  cluster.setAvailability("a", NodeSpec_Availability.PAUSE);
  await cluster.fails("restore data --overwrite --stop", /could not start on host-a again/);
});

for (const outcome of [Phase.COMPLETE, Phase.FAILED])
  for (const when of ["before", "after"])
    test(`a task returns from a restore in phase ${outcome} to a node that was drained ${when} it stopped`, async (t) => {
      const cluster = await backedUp(t);
      await cluster.pass(1_000);
      cluster.silent.add("a");
      await cluster.ok("restore data --overwrite --stop -d");
      if (when === "after") await download(cluster, "data", State.RUNNING);
      cluster.setAvailability("a", NodeSpec_Availability.DRAIN);
      await cluster.pass();
      await download(cluster, "data", State.RUNNING);
      assert.deepEqual(cluster.running("db"), []);
      if (outcome === Phase.FAILED) await download(cluster, "data", State.FAILED);
      await heal(cluster);
      assert.deepEqual([phases(cluster), cluster.running("db").map(({ nodeId }) => nodeId)], [[outcome], ["a"]]);
    });

test("a replica that is added after a restore does not start on a drained node", async (t) => {
  const cluster = await backedUp(t);
  cluster.scale("db", 0);
  await cluster.pass(1_000);
  await cluster.ok("restore data --overwrite --stop -d");
  cluster.setAvailability("a", NodeSpec_Availability.DRAIN);
  await cluster.pass(1_000);
  cluster.scale("db", 1);
  await cluster.pass();
  assert.deepEqual([phases(cluster), cluster.running("db").length], [[Phase.COMPLETE], 0]);
});

test("a task runs on while its restore waits for a node's volume report", async (t) => {
  const cluster = await backedUp(t);
  const { id } = cluster.first("db");
  cluster.silent.add("b");
  cluster.changeNode("b", (node) => ({ ...node, volumesUnreported: true }));
  await cluster.ok("restore data --overwrite --stop -d");
  assert.deepEqual([phases(cluster), cluster.running("db")[0]?.id], [[Phase.DOWNLOADING], id]);
  cluster.changeNode("b", (node) => ({ ...node, volumesUnreported: false }));
  await cluster.pass();
  assert.deepEqual([phases(cluster), cluster.running("db").length], [[Phase.COMPLETE], 1]);
});

test("a task runs on while its restore waits for a backup", async (t) => {
  const cluster = await backedUp(t);
  const { id } = cluster.first("db");
  cluster.silent.add("a");
  await cluster.ok("backup data -d");
  await cluster.ok("restore data --overwrite --stop -d");
  await download(cluster, "data");
  assert.deepEqual([phases(cluster), cluster.first("db").id], [[Phase.DOWNLOADING], id]);
  await heal(cluster);
  assert.deepEqual(phases(cluster), [Phase.COMPLETE]);
});

test("replicas follow a restored volume, also one that took a replica's place", async (t) => {
  const cluster = await open(t);
  cluster.start("db", [replicated("data", { replicas: "3" })]);
  await cluster.ok("backup data");
  for (const node of ["a", "b"]) {
    await cluster.ok(`restore data --overwrite --stop --node ${node}`);
    assert.equal(cluster.first("db").nodeId, node);
    assert.equal(cluster.disks.get("c.data")?.epoch, cluster.disks.get(`${node}.data`)?.epoch);
  }
});

/** Stack shop has two volumes in one task on node a, and stack blog has one on node b. */
async function twoStacks(t: TestContext): Promise<BackupCluster> {
  const cluster = await open(t);
  cluster.start("shop_db", [local("shop_data"), local("shop_wal")], { labels: { [STACK_LABEL]: "shop" } });
  cluster.start("blog_db", [local("blog_data")], { labels: { [STACK_LABEL]: "blog" } });
  for (const volume of ["shop_data", "shop_wal", "blog_data"]) await cluster.ok(`backup ${volume}`);
  return cluster;
}

const restored = (cluster: BackupCluster): readonly string[] =>
  [...cluster.disks.keys()].filter((id) => isRestored(cluster, id)).sort();

test("--all restores what is lost, skips the rest, and can be repeated", async (t) => {
  const cluster = await twoStacks(t);
  cluster.backups = cluster.backups.map((each) => ({ ...each, clusterId: "cluster" }));
  cluster.addBackup({ volume: "theirs", clusterId: "another" });
  cluster.lose("a");
  await cluster.fails("restore --all", /which is down[^]*not restored: shop_data, shop_wal/);
  cluster.removeNode("a");
  assert.match(await cluster.ok("restore --all"), /Skipped volume theirs[^]*Skipped volume blog_data: it has data/);
  assert.deepEqual([restored(cluster), cluster.first("shop_db").nodeId], [["c.shop_data", "c.shop_wal"], "c"]);
  assert.doesNotMatch(await cluster.ok("restore --all"), /Restoring/);
  for (const line of ["restore", "restore data --all", "restore --all --stack shop"])
    await cluster.fails(line, /either a volume, --all or --stack/);
  await cluster.fails("restore --stack=", /needs the name/);
});

test("--stack and a deployer's --all touch only that stack", async (t) => {
  const cluster = await twoStacks(t);
  await cluster.fails("restore --stack shop --overwrite --stop", /no volume of stack "shop"/, "blog");
  await cluster.ok("restore --stack shop --overwrite --stop");
  assert.deepEqual(restored(cluster), ["a.shop_data", "a.shop_wal"]);
  assert.doesNotMatch(await cluster.ok("restore --all --overwrite --stop", "blog"), /shop/);
  assert.ok(isRestored(cluster, "b.blog_data"));
  cluster.createService("audit", specOf("audit", [local("blog_data", { readOnly: true })]));
  await cluster.pass();
  await cluster.fails("restore blog_data --overwrite --stop", /which service audit uses/, "blog");
});

test("if one volume of a task cannot be downloaded, none is replaced and the task starts again", async (t) => {
  const cluster = await twoStacks(t);
  cluster.silent.add("a");
  await cluster.ok("restore --stack shop --overwrite --stop -d");
  await download(cluster, "shop_data");
  for (let round = 0; round < 3; round += 1) {
    await download(cluster, "shop_wal", State.RUNNING);
    await cluster.pass(3_000_000);
  }
  assert.deepEqual([phases(cluster), cluster.running("shop_db")], [[Phase.DOWNLOADING, Phase.DOWNLOADING], []]);
  await download(cluster, "shop_wal", State.FAILED);
  await heal(cluster);
  assert.deepEqual([restored(cluster), cluster.first("shop_db").nodeId], [[], "a"]);
});

test("a task whose volumes are half restored waits until the suggested command has restored the rest", async (t) => {
  const cluster = await twoStacks(t);
  cluster.silent.add("a");
  await cluster.ok("restore --stack shop --overwrite --stop -d");
  for (const volume of ["shop_data", "shop_wal"]) await download(cluster, volume);
  await cluster.fails("restore shop_wal --cancel", /too late to cancel: volume shop_data/);
  cluster.containers.add("a.shop_wal");
  cluster.silent.clear();
  await cluster.pass();
  await heal(cluster);
  await cluster.pass(86_400_000);
  assert.deepEqual([restored(cluster), cluster.running("shop_db")], [["a.shop_data"], []]);
  await cluster.ok(/"tsswarm volume ([^"]+)"/.exec(cluster.reasonOf("shop_db"))?.[1] ?? assert.fail("no remedy"));
  assert.deepEqual([restored(cluster), cluster.running("shop_db").length], [["a.shop_data", "a.shop_wal"], 1]);
  await cluster.pass(86_400_000);
  assert.deepEqual(phases(cluster), []);
});

test("a download that was queued for hours gets time to start, but not for ever", async (t) => {
  for (const outcome of [State.SUCCEEDED, State.FAILED]) {
    const cluster = await backedUp(t);
    const phase = (): Phase | undefined => cluster.view.volumeRestores.byVolume("second")[0]?.phase;
    cluster.silent.add("b");
    for (const name of ["first", "second"]) await cluster.ok(`restore data --as ${name} --node b -d`);
    await download(cluster, "second", State.PENDING);
    for (let round = 0; round < 3; round += 1) {
      await download(cluster, "first", State.RUNNING);
      await cluster.pass(3_000_000);
    }
    await download(cluster, "first", outcome);
    await cluster.pass(60_000);
    assert.equal(phase(), Phase.DOWNLOADING);
    for (let round = 0; round < 2; round += 1) await cluster.pass(600_000);
    assert.equal(phase(), Phase.FAILED);
  }
});

test("in a restored state, a restore or a failover waits for the nodes that may have become the home", async (t) => {
  for (const report of ["volume", "task"]) {
    const cluster = await backedUp(t);
    cluster.scale("db", 0);
    await cluster.pass();
    const setAwaited = (isAwaited: boolean): void => {
      const restore = { ...RestoreHold.create(), unreportedNodeIds: isAwaited ? ["b"] : [] };
      if (report === "volume") cluster.changeNode("b", (node) => ({ ...node, volumesUnreported: isAwaited }));
      else cluster.commit((tx) => tx.clusters.all().forEach((each) => tx.clusters.update({ ...each, restore })));
    };
    cluster.silent.add("b");
    setAwaited(true);
    await cluster.ok("restore data --overwrite --node a -d");
    assert.deepEqual(phases(cluster), [Phase.DOWNLOADING]);
    await cluster.fails("failover data --force", new RegExp(`waiting for a ${report} report from host-b`));
    setAwaited(false);
    await cluster.pass();
    assert.deepEqual(phases(cluster), [Phase.COMPLETE]);
  }
});
