// Tests that every change to a stack makes one release with the right outcome, and what is retained with it.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ReleasePass } from "../../../../../manager/lifecycle/stacks/releases/pass.ts";
import { FileKind } from "../../../../../proto/gen/files.ts";
import { UpdateConfig_FailureAction as OnFailure } from "../../../../../proto/gen/specs.ts";
import { withReplicaCount } from "../../../../../proto/model/service/autoscale.ts";
import { isPaused } from "../../../../../proto/model/service/update-plan.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { ReleaseCluster } from "../../../../support/clusters/release-cluster.ts";
import { assertReleasesWhole, whyReleasesUnsettled } from "../../../../support/clusters/release-invariants.ts";
import { shop } from "../../../../support/fixtures/shop.ts";

const WEB = "shop_web";

async function deployed(): Promise<ReleaseCluster> {
  const cluster = new ReleaseCluster();
  await cluster.deploy(shop(1, { migrate: "once" }), { source: Buffer.from("file") });
  return cluster;
}

function onFailure(cluster: ReleaseCluster, failureAction: OnFailure): object {
  return { update: { ...cluster.service(WEB).spec.update, failureAction } };
}

test("updating, scaling, a new secret and a removal each make a release, and a restart makes none", async () => {
  const cluster = await deployed();
  await cluster.setImage(WEB, "good:2");
  assert.deepEqual(cluster.history(), ["2 deploying", "1 complete"]);
  cluster.pass();
  await cluster.update(WEB, { spec: withReplicaCount(cluster.service(WEB).spec, 3) });
  cluster.pass();
  const { spec } = cluster.service(WEB);
  await cluster.update(WEB, { spec: { ...spec, task: { ...spec.task, forceUpdate: 1 } } });
  cluster.pass();
  await cluster.control.setFile({ kind: FileKind.SECRET, ref: "shop_password", data: Buffer.from("new") }, LOCAL);
  cluster.pass();
  await cluster.control.removeService({ ref: "shop_mail" }, LOCAL);
  cluster.pass();
  assert.deepEqual(cluster.history(), ["5 running", "4 complete", "3 complete", "2 complete", "1 complete"]);
  const [removal, secret, , update] = cluster.releases();
  assert.deepEqual([update?.note?.action, update?.author, update?.images[WEB]], ["shop_web: update", "root", "good:2"]);
  assert.match(secret?.note?.action ?? "", /: secret set shop_password$/);
  assert.deepEqual(
    [removal?.note?.action, removal?.author, removal?.images["shop_mail"]],
    ["shop_mail: remove", "root", undefined],
  );
});

test("an update that rolls back or pauses is a failed release, and its rollback is not another", async () => {
  const cluster = await deployed();
  await cluster.setImage(WEB, "sick:2", onFailure(cluster, OnFailure.ROLLBACK));
  cluster.pass();
  assert.deepEqual(cluster.history(), ["2 failed, rolled back", "1 running"]);
  await cluster.setImage(WEB, "sick:3", onFailure(cluster, OnFailure.PAUSE));
  cluster.until(() => isPaused(cluster.service(WEB).updateStatus));
  assert.deepEqual(cluster.history(), ["3 failed", "2 failed, rolled back", "1 complete"]);
  await cluster.update(WEB, { rollbackTo: 0 });
  cluster.pass();
  assert.deepEqual(cluster.history(), ["3 failed, rolled back", "2 failed, rolled back", "1 running"]);
  await assert.rejects(cluster.update(WEB, { rollbackTo: 0 }), /does not have a previous spec/);
});

test("no rollback returns to a failed update that a good one replaced", async () => {
  for (const rollBack of [
    (each: ReleaseCluster) => each.rollBack(),
    (each: ReleaseCluster) => each.update(WEB, { rollbackTo: 0 }),
  ]) {
    const cluster = await deployed();
    await cluster.setImage(WEB, "sick:2", onFailure(cluster, OnFailure.PAUSE));
    cluster.pass();
    await cluster.setImage(WEB, "good:3");
    cluster.pass();
    await rollBack(cluster);
    cluster.pass();
    assert.equal(cluster.imageOf(WEB), "good:1");
    assert.deepEqual(cluster.history(), ["4 running", "3 undone by 4", "2 failed", "1 complete"]);
  }
});

test("an update that is replaced before it completes is never the default target", async () => {
  const cluster = await deployed();
  await cluster.setImage(WEB, "stuck:2");
  cluster.pass(5);
  await cluster.setImage(WEB, "good:3");
  cluster.pass();
  assert.deepEqual(cluster.history(), ["3 running", "2 cancelled", "1 complete"]);
});

test("Docker's client makes one release of the services that it updates in turn", async () => {
  const cluster = await deployed();
  for (const name of [WEB, "shop_api", "shop_mail"]) {
    await cluster.setImage(name, "good:2", { dockerForm: "{}" });
    cluster.releases();
  }
  cluster.pass();
  assert.deepEqual(cluster.history(), ["2 running", "1 complete"]);
});

test("a stack that 0.4.0 deployed can be rolled back to, with or without a manual change", async () => {
  for (const isChanged of [false, true]) {
    const cluster = await deployed();
    cluster.releases();
    const stored = cluster.fake.view.stackVersions.all()[0] ?? assert.fail("no release");
    if (isChanged) await cluster.setImage(WEB, "good:manual");
    cluster.fake.commit((tx) =>
      tx.stackVersions.update({ ...stored, services: [], state: undefined, note: undefined }),
    );
    cluster.fake.newLeader();
    cluster.pass();
    assert.deepEqual(cluster.history(), isChanged ? ["2 running", "1 complete"] : ["1 running"]);
    await cluster.deploy(shop(2, { migrate: "once" }));
    await cluster.rollBack();
    assert.deepEqual(
      [cluster.imageOf(WEB), cluster.imageOf("shop_api")],
      [isChanged ? "good:manual" : "good:1", "good:1"],
    );
  }
});

test("revisions stay for as long as a release needs them, and no longer", async () => {
  const cluster = await deployed();
  const { view } = cluster.fake;
  const revisionsOf = (name: string): number =>
    cluster.fake.view.revisions.all().filter(({ spec }) => spec.name === name).length;
  await cluster.control.removeService({ ref: "shop_mail" }, LOCAL);
  // Each failure makes two revisions, so a service's own ten no longer reach the first release.
  for (let at = 0; at < 7; at += 1) {
    await cluster.setImage(WEB, `sick:${at}`, onFailure(cluster, OnFailure.ROLLBACK));
    cluster.pass();
  }
  assertReleasesWhole(view);
  assert.equal(revisionsOf("shop_mail"), 1);
  for (let replicas = 3; replicas < 15; replicas += 1) {
    await cluster.update(WEB, { spec: withReplicaCount(cluster.service(WEB).spec, replicas) });
    cluster.pass(10);
  }
  assert.deepEqual([cluster.releases().length, revisionsOf("shop_mail"), revisionsOf(WEB)], [10, 0, 10]);
  await cluster.remove();
  cluster.pass();
  assert.deepEqual(
    [cluster.fake.view.revisions.count(), whyReleasesUnsettled(cluster.fake.view, "shop")],
    [0, undefined],
  );
});

test("a new leader settles only a few of many stacks in one run", async () => {
  const { fake } = await deployed();
  const [release = assert.fail()] = fake.view.stackVersions.all();
  const pass = new ReleasePass(() => "id");
  for (let batch = 0; batch < 20; batch += 1)
    fake.commit((tx) => {
      for (let at = batch * 100; at < (batch + 1) * 100; at += 1) {
        const object = { ...release, id: `release${at}`, stack: `gone${at}`, services: [] };
        tx.stackVersions.create(object);
        pass.observe({ action: "create", kind: "stackVersion", object, old: undefined });
      }
    });
  fake.commit((tx) => void pass.run(tx, fake.nowMs, Infinity));
  const settled = 2_001 - fake.view.stackVersions.all().length;
  assert.ok(settled > 0 && settled <= 30, `${settled} stacks`);
});
