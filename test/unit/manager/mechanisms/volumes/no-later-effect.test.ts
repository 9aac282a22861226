// Growths, failovers and mounts that failed, were cancelled or were rejected change nothing, then or later.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createControl } from "../../../../../manager/control/create-control.ts";
import { findDeployment } from "../../../../../manager/lifecycle/stacks/requests/watch.ts";
import { originOf } from "../../../../../manager/mechanisms/volumes/origin.ts";
import { sizeCheckOf } from "../../../../../manager/mechanisms/volumes/replicas/size-check.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { BackupSchedules } from "../../../../../proto/gen/backup-specs.ts";
import { type Deployment, StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import { VolumeJobStatus_State } from "../../../../../proto/gen/volume-jobs.ts";
import { VolumeDisk_State } from "../../../../../proto/gen/volumes.ts";
import type { NormalizedServiceSpec } from "../../../../../proto/model/objects.ts";
import { DeploymentState, STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { stackMessages } from "../../../../../proto/rpc/stack-messages.ts";
import { isFinished } from "../../../../../proto/model/volume/jobs.ts";
import { BackupCluster } from "../../../../support/clusters/backup-cluster.ts";
import { replicated } from "../../../../support/clusters/epoch-cluster.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { commandsIn, runLine, runOk } from "../../../../support/cli/run-advice.ts";
import { specOf } from "../../../../support/clusters/volume-cluster.ts";

const GIB = 2 ** 30;
const GROW = "tsswarm service update --mount-add src=data,dst=/data,volume-opt=size=2G,volume-opt=replicas=2 db";

async function database(t: TestContext, names: readonly string[] = ["data"]): Promise<BackupCluster> {
  const cluster = await BackupCluster.open(t);
  cluster.start(
    "db",
    names.map((name) => replicated(name)),
  );
  await cluster.pass(60_000);
  return cluster;
}

/** Removes every fault, and gives a new leader time to retry. */
async function recover(cluster: BackupCluster): Promise<void> {
  cluster.broken.clear();
  cluster.silent.clear();
  for (const { id } of cluster.view.nodes.all()) cluster.bringBack(id);
  cluster.newLeader();
  for (let round = 0; round < 3; round += 1) await cluster.pass(120_000);
  assert.equal(await pending(cluster), "");
}

async function pending(cluster: BackupCluster): Promise<string> {
  return (await cluster.ok("operations --format {{.Volume}},{{.Operation}},{{.Node}}")).trim();
}

/** Cancels, and calls `meanwhile` once the leader has the request. By default, the silent nodes then respond. */
async function cancel(
  cluster: BackupCluster,
  meanwhile: () => unknown = () => cluster.silent.clear(),
  stack?: string,
): Promise<string> {
  const requested = Promise.withResolvers<unknown>();
  const unsubscribe = cluster.store.subscribe(requested.resolve);
  const running = runLine(cluster, "tsswarm volume cancel data", stack);
  await Promise.race([running, requested.promise.then(() => cluster.pass()).then(meanwhile)]).finally(unsubscribe);
  const { code, err, out } = await running;
  return `${code} ${out}${err}`;
}

async function cancelUnanswered(cluster: BackupCluster): Promise<void> {
  assert.match(
    await cancel(cluster, () => cluster.pass(15_000)),
    /^1 .*is still pending, because host-. does not respond/,
  );
}

async function growing(t: TestContext): Promise<BackupCluster> {
  const cluster = await database(t);
  cluster.silent.add("a");
  await runOk(cluster, `${GROW} --detach`);
  return cluster;
}

async function deployShop(cluster: BackupCluster, ...specs: readonly NormalizedServiceSpec[]): Promise<Deployment> {
  const services = specs.map((spec) => ({ ...StackService.create(), spec }));
  const messages = stackMessages({ ...StackSpec.create({ name: "shop" }), services }, {});
  await Array.fromAsync(createControl(cluster.deps).deployStack(messages, LOCAL));
  for (let round = 0; round < 5; round += 1) await cluster.pass(10_000);
  return findDeployment(cluster.view, { stack: "shop", requestId: "" });
}

test("a growth that fails rolls the update back before it touches a task, and can be repeated", async (t) => {
  const cluster = await database(t);
  const { id } = cluster.first("db");
  cluster.broken.set("a", "no space");
  const { code, err } = await runLine(cluster, GROW);
  assert.match(err, /rolled back because volume data could not grow to 2GiB on host-a: no space/);
  await recover(cluster);
  assert.deepEqual([code, cluster.disks.get("a.data")?.capacityBytes, cluster.first("db").id], [1, GIB, id]);
  await runOk(cluster, GROW);
  assert.equal(cluster.disks.get("a.data")?.capacityBytes, 2 * GIB);
});

test("a failed growth does not start a service that is scaled to 0", async (t) => {
  const cluster = await database(t);
  await runOk(cluster, "tsswarm service scale db=0");
  cluster.broken.set("a", "no space");
  const { code, err } = await runLine(cluster, GROW);
  assert.match(err, /could not grow/);
  await recover(cluster);
  assert.deepEqual([code, cluster.running("db")], [1, []]);
  await runOk(cluster, "tsswarm service scale db=1");
  assert.equal(cluster.disks.get("a.data")?.capacityBytes, GIB);
});

const ENDINGS: Readonly<Record<string, (cluster: BackupCluster) => unknown>> = {
  "it was cancelled": cancelUnanswered,
  "timed out": (cluster) => cluster.pass(600_000),
  "the node is down": (cluster) => cluster.lose("a"),
};

for (const [error, end] of Object.entries(ENDINGS))
  test(`a growth that ends with "${error}" is listed until its node responds`, async (t) => {
    const cluster = await growing(t);
    assert.equal(await pending(cluster), "data,growth,host-a");
    await end(cluster);
    await cluster.pass();
    assert.equal(cluster.view.services.get("db")?.updateStatus?.reason.split(": ").at(-1), error);
    assert.match(cluster.view.services.get("db")?.updateStatus?.reason ?? "", /is still pending/);
    assert.equal(await pending(cluster), "data,growth,host-a");
    await recover(cluster);
    assert.equal(cluster.disks.get("a.data")?.capacityBytes, GIB);
  });

test("a growth on a node that is already down fails, and is not pending", async (t) => {
  const cluster = await database(t);
  cluster.lose("a");
  await runOk(cluster, `${GROW} --detach`);
  assert.match(cluster.view.services.get("db")?.updateStatus?.reason ?? "", /could not grow .*the node is down/);
  assert.equal(await pending(cluster), "");
});

test("a growth is cancelled once its node confirms that it had no effect", async (t) => {
  const cluster = await growing(t);
  assert.match(await cancel(cluster), /^0 Cancelled the growth/);
  assert.match(cluster.view.services.get("db")?.updateStatus?.reason ?? "", /could not grow .*it was cancelled/);
  await recover(cluster);
  assert.equal(cluster.disks.get("a.data")?.capacityBytes, GIB);
});

for (const totalBytes of [2 * GIB, 0])
  test(`it is too late to cancel a growth that is done but not reported (node returns ${totalBytes})`, async (t) => {
    const cluster = await growing(t);
    cluster.setDisk("a.data", { capacityBytes: 2 * GIB });
    const outcome = await cancel(cluster, async () => {
      const job = defined(
        sizeCheckOf(cluster.view, defined(cluster.view.volumes.get("a.data"), "the home")),
        "a check",
      );
      const status = { ...job.status, state: VolumeJobStatus_State.SUCCEEDED, totalBytes };
      cluster.commit((tx) => tx.volumeJobs.update({ ...job, status }));
      await cluster.pass(totalBytes === 0 ? 5_000 : 11_000);
      cluster.silent.clear();
    });
    assert.match(outcome, /^1 .*too late to cancel: volume data has grown to 2GiB/);
    await recover(cluster);
    assert.equal(cluster.first("db").spec.container.mounts[0]?.volumeOptions["size"], "2G");
  });

test("a deployer cancels a growth that only their own services request, and no move or failover", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.start("db", [replicated("data")], { labels: { [STACK_LABEL]: "shop" } });
  cluster.start("blog_db", [replicated("data")], { labels: { [STACK_LABEL]: "blog" } });
  await cluster.pass(60_000);
  cluster.silent.add("a");
  await runOk(cluster, `${GROW} --detach`);
  assert.match(await cancel(cluster, undefined, "blog"), /^1 .*outside their stacks/);
  // No service of wiki mounts the volume, so its deployer does not see it.
  assert.match(await cancel(cluster, undefined, "wiki"), /^1 volume data has no such operation/);
  assert.match(await cancel(cluster, undefined, "shop"), /^0 Cancelled the growth/);
  await recover(cluster);
  assert.equal(cluster.disks.get("a.data")?.capacityBytes, GIB);
  cluster.silent.add("c");
  await cluster.ok("move data host-c --detach");
  assert.match(await cancel(cluster, undefined, "shop"), /^1 .*may not cancel a move or a failover/);
});

const GLOBAL = { mode: { $case: "global", value: {} } } as const;

for (const [what, options] of Object.entries({ global: GLOBAL, "multi-replica": { replicas: 2 } }))
  test(`a larger size for a ${what} service is rejected, unless the service already has it`, async (t) => {
    const cluster = await BackupCluster.open(t);
    const deploy = (size: string, labels = {}): Promise<Deployment> =>
      deployShop(cluster, specOf("shop_db", [replicated("data", { size, replicas: "1" })], { ...options, labels }));
    cluster.exempt.add("shop_db");
    await deploy("1G");
    const { version } = cluster.view;
    await assert.rejects(deploy("2G"), /volume data on host-a cannot grow from 1GiB to 2GiB/);
    const { code, err } = await runLine(cluster, GROW.replace(",volume-opt=replicas=2 db", " shop_db"));
    assert.match(err, /cannot grow from 1GiB to 2GiB/);
    assert.deepEqual([code, cluster.view.version], [1, version]);
    cluster.setDisk("a.data", { capacityBytes: GIB / 2 });
    await cluster.pass();
    for (const labels of [{}, { tier: "db" }])
      assert.equal((await deploy("1G", labels)).state, DeploymentState.COMPLETE);
  });

test("a global service can return to its previous size, although a node's volume is smaller", async (t) => {
  const cluster = await BackupCluster.open(t);
  const deploy = (size: string): Promise<Deployment> =>
    deployShop(cluster, specOf("shop_db", [replicated("data", { size, replicas: "1" })], GLOBAL));
  cluster.exempt.add("shop_db");
  await deploy("2G");
  await assert.rejects(deploy("1G"), /cannot shrink/);
  for (const id of cluster.disks.keys()) cluster.setDisk(id, { capacityBytes: GIB });
  await cluster.pass();
  await deploy("1G");
  assert.equal((await deploy("2G")).state, DeploymentState.COMPLETE);
  await assert.rejects(deploy("3G"), /cannot grow/);
});

for (const remedy of ["failover data --force", "restore data --node host-c --overwrite --stop"])
  test(`a growth that is pending on a dead node does not block "volume ${remedy}"`, async (t) => {
    const cluster = await database(t);
    await cluster.ok("backup data");
    cluster.silent.add("a");
    await runOk(cluster, `${GROW} --detach`);
    cluster.lose("a");
    await runOk(cluster, `tsswarm volume ${remedy}`);
    assert.equal(await pending(cluster), "");
    await recover(cluster);
    assert.notEqual(cluster.first("db").nodeId, "a");
  });

test("a cancellation that is pending on a dead node neither blocks nor undoes another failover", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.start("db", [replicated("data", { replicas: "3" })]);
  await cluster.pass(60_000);
  cluster.removeNode("a");
  cluster.silent.add("b");
  await cluster.ok("failover data --node host-b --force --detach");
  cluster.lose("b");
  await cancelUnanswered(cluster);
  await runOk(cluster, "tsswarm volume failover data --force");
  await recover(cluster);
  assert.equal(cluster.first("db").nodeId, "c");
});

test("a stack grows a volume that a second service only reads", async (t) => {
  const cluster = await BackupCluster.open(t);
  for (const size of ["1G", "2G"]) {
    const mount = replicated("data", { size });
    await deployShop(cluster, specOf("shop_app", [{ ...mount, readOnly: true }]), specOf("shop_db", [mount]));
  }
  assert.equal(cluster.disks.get("a.data")?.capacityBytes, 2 * GIB);
});

test("a growth that fails rolls a stack back", async (t) => {
  const cluster = await BackupCluster.open(t);
  const deploy = (size: string): Promise<Deployment> =>
    deployShop(cluster, specOf("shop_db", [replicated("shop_data", { size })]));
  assert.equal((await deploy("1G")).state, DeploymentState.COMPLETE);
  cluster.broken.set("a", "no space");
  const { reason, state } = await deploy("2G");
  assert.match(reason, /volume shop_data could not grow .*no space/);
  await recover(cluster);
  assert.deepEqual([state, cluster.disks.get("a.shop_data")?.capacityBytes], [DeploymentState.ROLLED_BACK, GIB]);
});

test("a failover whose command fails leaves the old home current", async (t) => {
  const cluster = await database(t, ["data", "logs"]);
  cluster.lose("a");
  cluster.broken.set("b", "I/O error");
  const { code, err } = await runLine(cluster, "tsswarm volume failover data --force");
  assert.match(err, /the failover failed and was cancelled: .*I\/O error/);
  await recover(cluster);
  assert.deepEqual([code, cluster.first("db").nodeId], [1, "a"]);
  for (const name of ["data", "logs"]) assert.deepEqual(cluster.states(name), ["a: active", "b: replica"]);
});

test("an operation that an activation blocks says why that keeps failing", async (t) => {
  const cluster = await database(t);
  cluster.lose("a");
  cluster.broken.set("b", "I/O error");
  await cluster.ok("failover data --force --detach");
  const { err } = await runLine(cluster, "tsswarm volume move data host-c");
  assert.match(err, /being activated on host-b \(the last attempt failed: I\/O error\)/);
});

test("a cancelled failover loses to the old home even if the node had promoted the replica", async (t) => {
  const cluster = await database(t);
  cluster.lose("a");
  cluster.silent.add("b");
  await cluster.ok("failover data --force --detach");
  const epoch = cluster.view.volumes.get("b.data")?.activation?.epoch ?? 0;
  cluster.setDisk("b.data", { state: VolumeDisk_State.ACTIVE, epoch });
  await cluster.ok("cancel data");
  await recover(cluster);
  assert.deepEqual([cluster.first("db").nodeId, cluster.states("data")], ["a", ["a: active", "b: replica"]]);
});

test("cancelling further failovers does not revive the first one", async (t) => {
  const cluster = await BackupCluster.open(t);
  cluster.start("db", [replicated("data", { replicas: "3" })]);
  await cluster.pass(60_000);
  cluster.lose("a");
  cluster.silent.add("b").add("c");
  await cluster.ok("failover data --node host-b --force --detach");
  const epoch = cluster.view.volumes.get("b.data")?.activation?.epoch ?? 0;
  cluster.setDisk("b.data", { state: VolumeDisk_State.ACTIVE, epoch });
  await cluster.ok("cancel data");
  cluster.silent.delete("b");
  for (let round = 0; round < 2; round += 1) {
    await cluster.pass(1_000);
    await cluster.ok("failover data --node host-c --force --detach");
    assert.match(await cancel(cluster, () => cluster.pass(15_000)), /^0 Cancelled/);
  }
  await recover(cluster);
  assert.equal(cluster.first("db").nodeId, "a");
});

for (const promoted of ["b.data", "b.logs"])
  test(`without the old home, it is too late to cancel a failover once ${promoted} is promoted`, async (t) => {
    const cluster = await database(t, ["data", "logs"]);
    cluster.removeNode("a");
    cluster.silent.add("b");
    await cluster.ok("failover data --force --detach");
    const epoch = cluster.view.volumes.get(promoted)?.activation?.epoch ?? 0;
    cluster.setDisk(promoted, { state: VolumeDisk_State.ACTIVE, epoch });
    assert.match(await cancel(cluster), /^1 .*too late to cancel: volume data fails over to host-b/);
    await recover(cluster);
    assert.equal(cluster.first("db").nodeId, "b");
  });

test("without the old home, a cancelled failover is listed until the node responds, also to a new leader", async (t) => {
  const cluster = await database(t);
  cluster.removeNode("a");
  cluster.silent.add("b");
  await cluster.ok("failover data --force --detach");
  await cancelUnanswered(cluster);
  assert.equal(await pending(cluster), "data,failover,host-b");
  await recover(cluster);
  assert.deepEqual([cluster.disks.get("b.data")?.state, cluster.running("db")], [VolumeDisk_State.REPLICA, []]);
});

for (const operation of ["failover data --force", "move data host-b"])
  test(`"volume ${operation}" is not undone under a restore, which would lose to the old home`, async (t) => {
    const cluster = await database(t);
    await cluster.ok("backup data");
    cluster.scale("db", 0);
    await cluster.pass();
    cluster.silent.add("b");
    await cluster.ok(`${operation} --detach`);
    const finish = async (kind: string): Promise<void> => {
      const done = { state: VolumeJobStatus_State.SUCCEEDED, changedAtMs: cluster.nowMs };
      for (const job of cluster.view.volumeJobs.all().filter(({ work }) => work?.$case === kind)) {
        if (!isFinished(job)) cluster.disks.on(job.nodeId).run(job);
        cluster.commit((tx) => tx.volumeJobs.update({ ...job, status: { ...job.status, ...done } }));
      }
      await cluster.pass();
    };
    for (const kind of ["copy", "copy"]) await finish(kind);
    await cluster.ok("restore data --overwrite --detach");
    await finish("restore");
    const request = { kind: operation.split(" ")[0] ?? "", volume: "data" };
    await assert.rejects(
      createControl(cluster.deps).cancelVolumeOperation(request, LOCAL),
      /is being restored|is already on host-b/,
    );
    cluster.scale("db", 1);
    await recover(cluster);
    assert.equal(cluster.first("db").nodeId, "b");
  });

test("a cancelled failover continues the old home's backup series", async (t) => {
  const cluster = await database(t);
  const origin = (): string => originOf(defined(cluster.view.volumes.get("a.data"), "the home"));
  const before = origin();
  cluster.lose("a");
  cluster.silent.add("b");
  await cluster.ok("failover data --force --detach");
  await cluster.ok("cancel data");
  await recover(cluster);
  assert.equal(origin(), before);
});

test("cancelling the failover of a removed home does not revive an earlier home", async (t) => {
  const cluster = await database(t);
  cluster.lose("a");
  await cluster.ok("failover data --force --detach");
  await cluster.pass(120_000);
  cluster.removeNode("b");
  cluster.silent.add("c");
  await cluster.ok("failover data --force --detach");
  await cluster.pass();
  assert.match(await cancel(cluster), /^0 Cancelled/);
  assert.deepEqual(cluster.view.volumes.get("c.data")?.homeOf, ["db"]);
  await recover(cluster);
  assert.ok(cluster.running("db").every(({ nodeId }) => nodeId !== "a"));
});

for (const loss of ["lose", "removeNode"] as const)
  test(`after a cancelled failover the task waits, and the advised failover works (${loss})`, async (t) => {
    const cluster = await database(t);
    cluster[loss]("a");
    cluster.silent.add("b");
    await cluster.ok("failover data --force --detach");
    assert.equal(await pending(cluster), "data,failover,host-b");
    assert.match(await cancel(cluster), /^0 Cancelled/);
    cluster.silent.clear();
    await cluster.pass(120_000);
    assert.equal(cluster.disks.get("b.data")?.state, VolumeDisk_State.REPLICA);
    await runOk(cluster, commandsIn(cluster.reasonOf("db"))[0] ?? "");
    assert.equal(cluster.first("db").nodeId, "b");
  });

test("after a cancelled failover, a missing home is used again when its disk returns", async (t) => {
  const cluster = await database(t);
  const disk = cluster.disks.get("a.data") ?? {};
  cluster.disks.delete("a.data");
  cluster.reportVolumes("a");
  cluster.report(cluster.first("db"), TaskState.FAILED);
  cluster.silent.add("b");
  await cluster.ok("failover data --detach");
  assert.match(await cancel(cluster), /^0 Cancelled/);
  cluster.setDisk("a.data", disk);
  await recover(cluster);
  assert.deepEqual([cluster.first("db").nodeId, cluster.states("data")], ["a", ["a: active", "b: replica"]]);
});

test("moves and restores are listed and can be cancelled", async (t) => {
  const cluster = await database(t);
  await cluster.ok("backup data");
  cluster.silent.add("c");
  await cluster.ok("restore data --as copy --node host-c --detach");
  await cluster.ok("move data host-c --detach");
  assert.equal(await pending(cluster), "copy,restore,host-c\ndata,move,host-c");
  for (const name of ["copy", "data"]) await cluster.ok(`cancel ${name}`);
  await recover(cluster);
  assert.deepEqual([cluster.first("db").nodeId, cluster.states("copy")], ["a", []]);
  await cluster.fails("cancel data", /has no pending operation/);
});

/** Adds a deployer's service that wants everything different, and whose tasks the node rejects. */
async function intrude(cluster: BackupCluster, name: string, replicas = 1): Promise<void> {
  cluster.fate = ({ serviceId, status }) =>
    serviceId === "intruder" && status.state < TaskState.READY ? TaskState.REJECTED : undefined;
  const mount = { ...replicated("data", { size: "2G", replicas: "3" }), volumeStack: "shop" };
  const backups = BackupSchedules.create({ schedules: [{ volume: "data", destination: "disk", cron: "@hourly" }] });
  cluster.createService("intruder", specOf(name, [mount], { backups, constraints: ["node.id==a"], replicas }));
  await cluster.pass();
  assert.deepEqual(
    [cluster.disks.get("a.data")?.capacityBytes, cluster.jobs(), cluster.view.backupStates.count()],
    [GIB, ["replicate b"], 0],
  );
}

for (const isLabelKnown of [true, false])
  for (const replicas of [1, 2])
    test(`a rejected mount has no say in a volume (label reported: ${isLabelKnown}, ${replicas} replicas)`, async (t) => {
      const cluster = await database(t);
      if (isLabelKnown) cluster.stacks.set("data", "");
      await cluster.pass();
      await intrude(cluster, "shop_app", replicas);
      assert.match(await cluster.ok("use data host-a"), /the home of db\.$/m);
      await runOk(cluster, "tsswarm volume move data host-c");
      assert.deepEqual(cluster.view.volumes.get("c.data")?.homeOf, ["db"]);
    });

test("a rejected mount gains nothing from the name of the volume's former service", async (t) => {
  const cluster = await database(t);
  cluster.stacks.set("data", "");
  await runOk(cluster, "tsswarm service rm db");
  await intrude(cluster, "db");
});

test("a deployer's accepted mount grows an existing volume", async (t) => {
  for (const isLabelKnown of [true, false]) {
    const cluster = await database(t);
    if (isLabelKnown) cluster.stacks.set("data", "shop");
    await runOk(cluster, "tsswarm service rm db");
    cluster.start("shop_db", [{ ...replicated("data", { size: "2G" }), volumeStack: "shop" }]);
    assert.equal(cluster.disks.get("a.data")?.capacityBytes, 2 * GIB);
  }
});
