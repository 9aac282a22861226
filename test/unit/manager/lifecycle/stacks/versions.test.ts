// Tests which versions of a stack's files the managers keep, and the differences that they report.

import assert from "node:assert/strict";
import { test } from "node:test";
import { deployStack } from "../../../../../manager/lifecycle/stacks/requests/stacks.ts";
import { getStackVersions } from "../../../../../manager/lifecycle/stacks/releases/stored-files.ts";
import { systemClock } from "../../../../../proto/base/clock.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { UpdateServiceRequest } from "../../../../../proto/gen/control.ts";
import { FileKind } from "../../../../../proto/gen/files.ts";
import { ServiceSpec } from "../../../../../proto/gen/specs.ts";
import { StackVersion, type StackVersionsResponse } from "../../../../../proto/gen/stack-versions.ts";
import { StackFile, StackService, StackSpec } from "../../../../../proto/gen/stacks.ts";
import { withReplicaCount } from "../../../../../proto/model/service/autoscale.ts";
import { Omission, Outcome, STORED_BYTES_MAX } from "../../../../../proto/model/service/stack-versions.ts";
import { DeploymentState, STACK_LABEL, withMeta } from "../../../../../proto/model/service/stack.ts";
import { stackMessages } from "../../../../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../../support/clusters/stack-cluster.ts";
import { shop } from "../../../../support/fixtures/shop.ts";
import { CATALOG } from "../../../../../manager/features/catalog.ts";

const SHOP = { stack: "shop", requestId: "" };
const file = (text: string): { source: Buffer } => ({ source: Buffer.from(text) });

function web(image = "web:1", more: object = {}): StackSpec {
  const mode = { $case: "replicated", value: { replicas: 1 } } as const;
  const task = { container: { image } };
  const spec = ServiceSpec.create({ name: "shop_web", mode, task, ...more });
  return { ...StackSpec.create({ name: "shop" }), services: [{ ...StackService.create(), spec }] };
}

function read({ fake }: StackCluster): StackVersionsResponse {
  while (fake.run());
  return getStackVersions(fake.view, { stack: "shop", number: 0 });
}

const numbers = (cluster: StackCluster): readonly number[] => read(cluster).versions.map(({ number }) => number);
const differences = (cluster: StackCluster): readonly string[] =>
  read(cluster).differences.map(({ change, lines, name }) => [name, change, ...lines].join(" "));

function update(cluster: StackCluster, more: Partial<UpdateServiceRequest>): Promise<unknown> {
  const { id, meta } = cluster.service("shop_web");
  return cluster.control.updateService(
    { ...UpdateServiceRequest.create({ id, version: meta.version, knowsFiles: true }), ...more },
    LOCAL,
  );
}

test("ten releases are kept, repeats make none, and failures displace neither the current one nor its rollback", async () => {
  const cluster = new StackCluster();
  for (let at = 1; at <= 15; at += 1)
    await cluster.deploy(web(`web:${Math.min(at, 12)}`), file(`file ${Math.min(at, 12)}`));
  assert.deepEqual(numbers(cluster), [12, 11, 10, 9, 8, 7, 6, 5, 4, 3]);
  assert.deepEqual(differences(cluster), []);
  for (let at = 1; at <= 11; at += 1) await cluster.deploy(web("sick:1"), file(`broken ${at}`));
  assert.deepEqual(numbers(cluster), [23, 22, 21, 20, 19, 18, 17, 16, 15, 14, 12, 11]);
  assert.deepEqual([Buffer.from(read(cluster).source).toString(), differences(cluster)], ["file 12", []]);
  await cluster.deploy(web(), file("file 12"));
  assert.deepEqual(numbers(cluster).slice(0, 2), [24, 23]);
});

test("of two deploys that edited the same version, the second is rejected, also as a plan", async () => {
  const cluster = new StackCluster();
  await cluster.deploy(web(), { ...file("first"), replaces: 0 });
  await cluster.deploy(web("web:2"), { ...file("one edit"), replaces: 1 });
  for (const stale of [{ replaces: 1 }, { replaces: 0 }, { replaces: 1, dryRun: true }])
    await assert.rejects(cluster.send(web("web:3"), { ...file("another edit"), ...stale }), /was replaced while/);
  assert.deepEqual([numbers(cluster), cluster.service("shop_web").spec.task.container.image], [[2, 1], "web:2"]);
});

test("scaling a service does not replace the file that someone is editing", async () => {
  const cluster = new StackCluster();
  await cluster.deploy(web(), file("first"));
  await update(cluster, { spec: withReplicaCount(cluster.service("shop_web").spec, 2) });
  assert.deepEqual(numbers(cluster), [2, 1]);
  assert.equal((await cluster.deploy(web("web:2"), { ...file("edit"), replaces: 1 })).state, DeploymentState.COMPLETE);
});

test("outcomes outlive their deployments, and plans and rejected deploys store nothing", async () => {
  const cluster = new StackCluster();
  await cluster.deploy(web(), file("good"));
  await cluster.send(web(), { ...file("plan"), dryRun: true });
  await cluster.send(web("stuck:1"), file("stuck"));
  await assert.rejects(cluster.send(web(), file("rejected")), /is being deployed/);
  assert.deepEqual([read(cluster).versions[0]?.outcome, differences(cluster)], [Outcome.DEPLOYING, []]);
  await cluster.control.cancelDeployment(SHOP, LOCAL);
  cluster.finish();
  await cluster.deploy(web("sick:1"), { ...file("sick"), noRollback: true });
  cluster.fake.nowMs += 8 * 86_400_000;
  cluster.until(() => cluster.fake.view.deployments.count() === 0);
  assert.deepEqual(
    read(cluster).versions.map(({ outcome }) => outcome),
    [Outcome.FAILED, Outcome.CANCELLED, Outcome.COMPLETE],
  );
  assert.deepEqual(differences(cluster), ["shop_web changed ~ task.container.image: web:1 -> sick:1"]);
});

test("the bytes of a stack and of the cluster are limited, without failing a deploy", async () => {
  const cluster = new StackCluster();
  for (let fill = 1; fill <= 5; fill += 1) {
    const configs = [StackFile.create({ name: "shop_big", data: Buffer.alloc(1_000 * 1_024, fill) })];
    const { state } = await cluster.deploy(
      { ...web(), configs },
      { source: Buffer.alloc(STORED_BYTES_MAX.source, fill) },
    );
    assert.equal(state, DeploymentState.COMPLETE);
  }
  assert.deepEqual(
    read(cluster).versions.map(({ omission }) => omission === Omission.NONE),
    [true, true, true, false, false],
  );
  await cluster.deploy(web(), { source: Buffer.alloc(STORED_BYTES_MAX.source + 1) });
  assert.equal(read(cluster).versions[0]?.omission, Omission.TOO_LARGE);
  const source = Buffer.alloc(STORED_BYTES_MAX.stack);
  for (let at = 0; at < 32; at += 1)
    cluster.fake.commit((tx) =>
      tx.stackVersions.create(withMeta(StackVersion.create({ id: `v${at}`, stack: `s${at}`, source }))),
    );
  assert.match((await cluster.send(web(), file("small"))).warnings.join(), /not stored, because the cluster's 32 MiB/);
  assert.equal(cluster.finish().state, DeploymentState.COMPLETE);
});

test("a deploy without files stores none, and the earlier file is not taken for its own", async () => {
  const cluster = new StackCluster();
  await cluster.deploy(web());
  assert.deepEqual([numbers(cluster), read(cluster).source.length], [[1], 0]);
  await cluster.deploy(web(), file("second"));
  await cluster.deploy(web("web:2"));
  const { current, source, versions } = read(cluster);
  assert.deepEqual([current, source.length, versions[0]?.omission], [3, 0, Omission.NOT_SENT]);
});

test("the last deploy is current, even if its leader had lost earlier versions in a downgrade", async () => {
  const cluster = new StackCluster();
  for (const text of ["first", "second"]) await cluster.deploy(web(), file(text));
  read(cluster);
  const lost = cluster.fake.view.stackVersions.all();
  cluster.fake.commit((tx) => lost.forEach(({ id }) => tx.stackVersions.remove(id)));
  cluster.fake.nowMs += 1_000;
  await cluster.deploy(web(), file("third"));
  cluster.fake.commit((tx) => lost.forEach((version) => tx.stackVersions.create(version)));
  assert.equal(Buffer.from(read(cluster).source).toString(), "third");
});

test("a deployer with many stacks leaves room for the files of others", async () => {
  const cluster = new StackCluster();
  const deps = {
    operations: CATALOG.operations,
    reports: {},
    store: cluster.fake.store,
    clock: systemClock,
    random: seededRandom(2),
    admitStack: () => undefined,
  };
  const source = Buffer.alloc(STORED_BYTES_MAX.source);
  for (let at = 0; at < 130; at += 1)
    await Array.fromAsync(deployStack(deps, stackMessages(StackSpec.create({ name: `pr-${at}` }), { source }), LOCAL));
  assert.equal(cluster.fake.view.stackVersions.all().filter((each) => each.source.length > 0).length, 32);
  await cluster.deploy(web(), { source });
  assert.equal(read(cluster).source.length, source.length);
});

test("the differences show nothing of a service that was moved to another stack", async () => {
  const cluster = new StackCluster();
  await cluster.deploy(shop(1, { migrate: "once" }), file("file"));
  const { spec } = cluster.service("shop_web");
  const task = { ...spec.task, container: { ...spec.task.container, env: ["PASSWORD=theirs"] } };
  await update(cluster, { spec: { ...spec, task, labels: { [STACK_LABEL]: "bank" } } });
  assert.deepEqual(differences(cluster), ["shop_web removed"]);
});

test("the files are deleted by stack rm, by an expiry and with the stack's last object", async () => {
  for (const remove of [
    (cluster: StackCluster) => cluster.remove(),
    ({ control }: StackCluster) => control.removeService({ ref: "shop_web" }, LOCAL),
    undefined,
  ]) {
    const cluster = new StackCluster();
    await cluster.deploy(web(), { ...file("file"), expiresMs: remove === undefined ? 60_000 : undefined });
    assert.deepEqual(numbers(cluster), [1]);
    await remove?.(cluster);
    cluster.until(() => cluster.fake.view.services.count() === 0);
    assert.deepEqual([numbers(cluster), cluster.fake.view.stackVersions.count()], [[], 0]);
  }
});

test("scaling, a rollback, a new secret and added or removed services differ, and a restart does not", async () => {
  const cluster = new StackCluster();
  for (const release of [1, 2]) await cluster.deploy(shop(release, { migrate: "once" }), file(`file ${release}`));
  const { spec } = cluster.service("shop_web");
  await update(cluster, { rollbackTo: 0 });
  assert.deepEqual(differences(cluster), ["shop_web changed ~ task.container.image: good:2 -> good:1"]);
  await update(cluster, { spec: withReplicaCount(spec, 3) });
  assert.deepEqual(differences(cluster), ["shop_web changed ~ replicated.replicas: 2 -> 3"]);
  await update(cluster, { spec: { ...spec, task: { ...spec.task, forceUpdate: 1 } } });
  assert.deepEqual(differences(cluster), []);
  await cluster.control.setFile({ kind: FileKind.SECRET, ref: "shop_password", data: Buffer.from("new") }, LOCAL);
  await cluster.control.removeService({ ref: "shop_mail" }, LOCAL);
  await cluster.control.createService({ spec: { ...spec, name: "shop_extra" } }, LOCAL);
  assert.deepEqual(differences(cluster), [
    "shop_mail removed",
    "shop_password changed ~ content: version 2 -> 3",
    "shop_extra added",
  ]);
});

test("the autoscaler's count is no difference", async () => {
  const cluster = new StackCluster();
  await cluster.deploy(web("web:1", { autoscale: { min: 1, max: 5, nanoCpus: 1e8 } }), file("file"));
  const service = cluster.service("shop_web");
  cluster.fake.commit((tx) => tx.services.update({ ...service, spec: withReplicaCount(service.spec, 4) }));
  assert.deepEqual([numbers(cluster), differences(cluster)], [[1], []]);
});
