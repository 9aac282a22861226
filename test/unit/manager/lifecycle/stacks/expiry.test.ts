// Tests when a stack expires, and that its removal deletes its own volumes and images and no others.

import assert from "node:assert/strict";
import { test } from "node:test";
import { pauseExpiries } from "../../../../../manager/features/state-backup/pause-expiries.ts";
import { expireNow, expiryOf } from "../../../../../manager/lifecycle/services/ownership/stack-expiry.ts";
import { activateCopy } from "../../../../../manager/mechanisms/volumes/epochs/activate.ts";
import { storeReports } from "../../../../../manager/mechanisms/volumes/reports.ts";
import { BackupDestination } from "../../../../../proto/gen/backups.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import type { Mount } from "../../../../../proto/gen/specs.ts";
import { StackFile, StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import { VolumeJobStatus_State } from "../../../../../proto/gen/volume-jobs.ts";
import { VolumeDisk, VolumeDisk_State, VolumeReport } from "../../../../../proto/gen/volumes.ts";
import { hasExpired } from "../../../../../proto/model/service/expiry.ts";
import { DeploymentState, STACK_LABEL, withMeta } from "../../../../../proto/model/service/stack.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { local, specOf } from "../../../../support/clusters/volume-cluster.ts";
import { backupState } from "../../../../support/fixtures/volume-activity.ts";

const LABELS = { [STACK_LABEL]: "shop" };
const TEN_SECONDS = { expiresMs: 10_000 };
const EXPIRE = { stack: "shop", requestId: "", expire: true };
const DIGEST = `sha256:${"a".repeat(64)}`;
const own = (name: string): Mount => ({ ...local(name), volumeLabels: LABELS });

function shop({ image = "good:1", mounts = [own("shop_data")], node = "n1" } = {}): StackSpec {
  const { task, ...rest } = specOf("shop_db", mounts, { constraints: [`node.id==${node}`] });
  const spec = { ...rest, task: { ...task, container: { ...task.container, image, imageDigest: DIGEST } } };
  return { ...StackSpec.create({ name: "shop" }), services: [{ ...StackService.create(), spec }] };
}

class Previews extends StackCluster {
  /** The volumes and tags that the nodes have deleted. */
  readonly deleted: string[] = [];
  /** The volumes that the nodes do not have: activations fail, and removals are not reported. */
  readonly lost = new Set<string>();

  get lifetimeMs(): number | undefined {
    return expiryOf(this.fake.view, "shop")?.lifetimeMs;
  }

  report(nodeId: string, name: string, fields: Partial<VolumeReport> = {}): void {
    const report = { name, present: true, hasData: true, stack: "shop", createdAtMs: this.fake.nowMs, ...fields };
    this.fake.commit((tx) => storeReports(tx, nodeId, [VolumeReport.create(report)]));
  }

  wait(seconds: number): void {
    const endMs = this.fake.nowMs + seconds * 1_000;
    this.until(() => {
      for (const job of this.fake.view.volumeJobs.all()) {
        const { nodeId, status, volume, work } = job;
        if (status.state !== VolumeJobStatus_State.PENDING) continue;
        const failed = {
          ...status,
          state: VolumeJobStatus_State.FAILED,
          error: "missing",
          changedAtMs: this.fake.nowMs,
        };
        if (work?.$case === "activate" && this.lost.has(volume))
          this.fake.commit((tx) => tx.volumeJobs.update({ ...job, status: failed }));
        if (work?.$case.startsWith("remove") !== true) continue;
        const names = work.$case === "removeImages" ? work.value.images.map(({ tag }) => tag) : [volume];
        this.deleted.push(...names.map((name) => `${name} on ${nodeId}`));
        this.fake.commit((tx) =>
          tx.volumeJobs.update({ ...job, status: { ...status, state: VolumeJobStatus_State.SUCCEEDED } }),
        );
        if (volume !== "" && !this.lost.has(volume)) this.report(nodeId, volume, { present: false, removed: true });
      }
      return this.fake.nowMs >= endMs;
    });
  }

  assertStays(seconds: number): void {
    this.wait(seconds);
    assert.deepEqual([this.deleted, this.running()["shop_db"]?.length], [[], 1]);
  }

  assertGoes(seconds: number, deleted = ["shop_data on n1"]): void {
    this.wait(seconds);
    const { services, volumeJobs } = this.fake.view;
    assert.deepEqual([this.deleted, this.lifetimeMs], [deleted, undefined]);
    assert.deepEqual([services.byName("shop_db"), volumeJobs.all()], [[], []]);
    assert.equal(this.deployment.state, DeploymentState.COMPLETE);
  }
}

async function deployed(options: object = TEN_SECONDS, stack = shop()): Promise<Previews> {
  const cluster = new Previews();
  await cluster.deploy(stack, options);
  cluster.report("n1", "shop_data");
  return cluster;
}

test("unchanged deploys and service updates renew the expiry, but plans and rejected deploys do not", async () => {
  const cluster = await deployed();
  cluster.assertStays(8);
  assert.equal((await cluster.send(shop())).expiresMs, 10_000);
  cluster.assertStays(8);
  const { id, meta, spec } = cluster.service("shop_db");
  await cluster.control.updateService({ id, spec, version: meta.version }, LOCAL);
  cluster.assertStays(8);
  await cluster.send(shop(), { dryRun: true, expiresMs: 0 });
  await assert.rejects(cluster.send(shop({ image: "" }), { expiresMs: 0 }), /image/);
  cluster.assertGoes(7);
});

test("a build postpones an expiry that is near, and leaves a distant one unchanged", async () => {
  const request = { stack: "shop", requestId: "" };
  const near = await deployed();
  near.assertStays(8);
  await near.control.postponeExpiry(request, LOCAL);
  near.assertStays(8);
  near.assertGoes(7);
  const distant = await deployed({ expiresMs: 86_400_000 });
  distant.assertStays(8);
  const before = expiryOf(distant.fake.view, "shop");
  await distant.control.postponeExpiry(request, LOCAL);
  assert.deepEqual(expiryOf(distant.fake.view, "shop"), before);
});

test("never makes a stack permanent, and it or its volumes then get an expiry only by force", async () => {
  const cluster = await deployed();
  await cluster.deploy(shop(), { expiresMs: 0 });
  await assert.rejects(cluster.send(shop(), TEN_SECONDS), /exists and has no expiry/);
  await assert.rejects(cluster.control.removeStack(EXPIRE, LOCAL), /has no expiry/);
  cluster.assertStays(20);
  await cluster.remove();
  await assert.rejects(cluster.send(shop(), { ...TEN_SECONDS, dryRun: true }), /still has volume shop_data/);
  await cluster.deploy(shop(), { ...TEN_SECONDS, forceExpiry: true });
  cluster.assertGoes(15);
});

test("a failed deploy neither forces nor shortens an expiry, but a failed first one expires", async () => {
  for (const expiresMs of [undefined, 60_000]) {
    const cluster = await deployed({ expiresMs });
    await cluster.deploy(shop({ image: "sick:1" }), { expiresMs: 1_000, forceExpiry: true });
    cluster.assertStays(20);
    assert.equal(cluster.lifetimeMs, expiresMs);
  }
  (await deployed(TEN_SECONDS, shop({ image: "sick:1" }))).assertGoes(15);
});

test("a first deploy that was rolled back leaves no expiry to a deploy without one", async () => {
  const cluster = await deployed(TEN_SECONDS, shop({ image: "sick:1" }));
  await cluster.deploy(shop());
  cluster.assertStays(20);
});

test("a backup restored under another name stays, and is no obstacle to the next preview", async () => {
  const cluster = await deployed();
  cluster.report("n1", "shop_saved");
  cluster.fake.commit((tx) => tx.volumes.all().map((copy) => tx.volumes.update({ ...copy, restoredFrom: "abc" })));
  cluster.assertGoes(15);
  await cluster.deploy(shop({ mounts: [own("shop_saved")] }), TEN_SECONDS);
  cluster.assertGoes(15);
});

test("a preview that starts empty after its expiry raises no alert about its backups", async () => {
  const cluster = await deployed();
  const state = backupState({ volume: "shop_data", destinationName: "s3", snapshotId: "abc", succeededAtMs: 1 });
  cluster.fake.commit((tx) => {
    tx.backupDestinations.create(withMeta(BackupDestination.create({ id: "s3", name: "s3" })));
    tx.backupStates.create(state);
  });
  cluster.assertGoes(15);
  await cluster.deploy(shop());
  cluster.report("n1", "shop_data");
  cluster.wait(2);
  assert.deepEqual(
    cluster.fake.view.backupStates.all().map(({ earlier }) => earlier),
    [undefined],
  );
});

test("a deploy in progress holds the expiry", async () => {
  const cluster = await deployed();
  await cluster.send(shop({ image: "stuck:1" }));
  cluster.wait(30);
  assert.deepEqual([cluster.deleted, cluster.deployment.state], [[], DeploymentState.DEPLOYING]);
});

test("after stack rm the volumes expire, unless a permanent stack takes them over", async () => {
  const [left, again, docker] = [await deployed(), await deployed(), await deployed()];
  for (const cluster of [left, again, docker]) await cluster.remove();
  left.assertGoes(15);
  await again.deploy(shop());
  await docker.control.createService({ spec: specOf("shop_db", [], { labels: LABELS }) }, LOCAL);
  for (const cluster of [again, docker]) cluster.assertStays(20);
});

test("a clock that jumps neither hastens nor prevents the expiry", async () => {
  const cluster = await deployed();
  for (const days of [400, -800]) {
    cluster.fake.nowMs += days * 86_400_000;
    cluster.assertStays(2);
  }
  cluster.fake.nowMs += 900 * 86_400_000;
  cluster.fake.newLeader();
  cluster.assertStays(2);
  cluster.assertGoes(10);
});

test("a restored state expires nothing until a deploy sets a lifetime", async () => {
  const cluster = await deployed();
  await pauseExpiries(cluster.fake.store);
  await cluster.deploy(shop());
  cluster.assertStays(20);
  await cluster.deploy(shop(), TEN_SECONDS);
  cluster.assertGoes(15);
});

test("a volume that its node has lost during an activation goes with its stack", async () => {
  const cluster = await deployed();
  cluster.fake.commit((tx) => activateCopy(tx, tx.volumes.byName("shop_data")[0], { services: [], now: tx.atMs }));
  cluster.lost.add("shop_data");
  cluster.report("n1", "shop_data", { present: false });
  cluster.assertGoes(15);
  assert.deepEqual(cluster.fake.view.volumes.all(), []);
});

test("only the stack's own unused volumes go, and for a deployer only those with its prefix", async () => {
  for (const byDeployer of [false, true]) {
    const cluster = await deployed(TEN_SECONDS, shop({ mounts: [own("shop_data"), local("shop_external")] }));
    for (const name of ["shop_external", "shop_used", "named"]) cluster.report("n1", name);
    cluster.report("n1", "shop_eu_data", { stack: "shop_eu" });
    cluster.report("n2", "shop_data", { stack: "" });
    cluster.report("n2", "shop_old", { createdAtMs: 1 });
    await cluster.control.createService({ spec: specOf("other", [local("shop_used")], { replicas: 0 }) }, LOCAL);
    cluster.fake.commit((tx) => expireNow(tx, { stack: "shop", author: "ci", byDeployer }));
    cluster.assertGoes(6, ["shop_data on n1", ...(byDeployer ? [] : ["named on n1"])]);
  }
});

test("a large stack with a replica and an image goes under changing leaders, and keeps deploys out until then", async () => {
  const configs = Array.from({ length: 220 }, (_, at) =>
    StackFile.create({ name: `shop_c${at}`, data: Buffer.from("x") }),
  );
  const cluster = await deployed({ ...TEN_SECONDS, builtImages: ["good:1"] }, { ...shop(), configs });
  const disk = VolumeDisk.create({ lineage: "a", epoch: 1, capacityBytes: 2 ** 30, replicas: 2 });
  cluster.report("n1", "shop_data", { disk });
  cluster.report("n2", "shop_data", { disk: { ...disk, state: VolumeDisk_State.REPLICA, replicatedAtMs: 1 } });
  cluster.until(() => hasExpired(expiryOf(cluster.fake.view, "shop")));
  await assert.rejects(cluster.send(shop(), { expiresMs: 0 }), /has expired and is being removed/);
  cluster.fake.afterRun = () => cluster.fake.newLeader();
  cluster.assertGoes(6, ["good:1 on n1", "good:1 on n2", "good:1 on n3", "shop_data on n1", "shop_data on n2"]);
  assert.equal(cluster.fake.view.configs.count(), 0);
});

async function expiredWhileDown(): Promise<Previews> {
  const cluster = await deployed();
  cluster.fake.setState("n1", NodeStatus_State.DOWN);
  cluster.wait(15);
  assert.match(cluster.deployment.reason, /when their nodes return: shop_data/);
  return cluster;
}

test("a returning node deletes the old volume, before the next stack of that name starts there", async () => {
  for (const node of ["n1", "n2"]) {
    const cluster = await expiredWhileDown();
    await cluster.send(shop({ node }));
    const tasks = (): number => cluster.fake.running(cluster.service("shop_db").id).length;
    cluster.fake.setState("n1", NodeStatus_State.READY);
    const endMs = cluster.fake.nowMs + 10_000;
    cluster.until(() => cluster.fake.nowMs >= endMs);
    assert.equal(tasks(), node === "n1" ? 0 : 1);
    cluster.wait(10);
    cluster.report(node, "shop_data");
    assert.equal(tasks(), 1);
    await cluster.remove();
    cluster.wait(60);
    assert.deepEqual(cluster.deleted, ["shop_data on n1"]);
  }
});

test("a returning node keeps a volume that was created again", async () => {
  const cluster = await expiredWhileDown();
  cluster.report("n1", "shop_data");
  cluster.fake.setState("n1", NodeStatus_State.READY);
  cluster.assertGoes(60, []);
});
