// Tests what a rollback to a release restores, what it keeps, and which release it chooses.

import assert from "node:assert/strict";
import { test } from "node:test";
import { stepsOf } from "../../../../../manager/lifecycle/stacks/deployments.ts";
import { currentVersion } from "../../../../../manager/mechanisms/secret-store/stored.ts";
import { FileKind } from "../../../../../proto/gen/files.ts";
import { FileReference } from "../../../../../proto/gen/specs.ts";
import { StackFile, type StackSpec } from "../../../../../proto/gen/stacks.ts";
import { normalizeServiceSpec } from "../../../../../proto/model/objects.ts";
import { Action, DeploymentState } from "../../../../../proto/model/service/stack.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { ReleaseCluster, exported } from "../../../../support/clusters/release-cluster.ts";
import { assertRelease, shop } from "../../../../support/fixtures/shop.ts";

const WEB = "shop_web";

function release(number: number, images: Readonly<Record<string, string>> = {}): StackSpec {
  const stack = shop(number, { migrate: "once", ...images });
  const services = stack.services.map((service) => {
    const spec = normalizeServiceSpec(service.spec);
    const configs = spec.name === WEB ? [FileReference.create({ name: "shop_conf" })] : [];
    return { ...service, spec: { ...spec, task: { ...spec.task, container: { ...spec.task.container, configs } } } };
  });
  return {
    ...stack,
    services,
    configs: [StackFile.create({ name: "shop_conf", data: Buffer.from(`conf ${number}`) })],
  };
}

async function after(...stacks: readonly StackSpec[]): Promise<ReleaseCluster> {
  const cluster = new ReleaseCluster();
  for (const stack of stacks) await cluster.deploy(stack, { prune: true });
  return cluster;
}

function contents({ fake: { view } }: ReleaseCluster): readonly string[] {
  return [...view.secrets.all(), ...view.configs.all()].map((file) =>
    Buffer.from(currentVersion(view, file)?.data ?? []).toString(),
  );
}

function migrations(cluster: ReleaseCluster): readonly string[] {
  return cluster.fake.view.tasks.byService(cluster.service("shop_migrate").id).map(({ id }) => id);
}

test("a rollback restores all services and configs, keeps the secrets, and runs no job", async () => {
  const cluster = await after(release(1), release(2));
  const ran = migrations(cluster);
  assert.equal((await cluster.rollBack()).state, DeploymentState.COMPLETE);
  const steps = stepsOf(cluster.fake.view, cluster.deployment.id);
  assert.equal(steps.find(({ name }) => name === "shop_migrate")?.message, "not run");
  cluster.pass();
  const images = cluster.fake.view.services.all().map(({ spec }) => spec.task.container.image);
  assert.deepEqual(new Set(images), new Set(["good:1", "once:1"]));
  assert.deepEqual(contents(cluster), ["password 2", "conf 1"]);
  assert.deepEqual(
    migrations(cluster).filter((id) => !ran.includes(id)),
    [],
  );
  assert.deepEqual(cluster.history(), ["3 running", "2 undone by 3", "1 complete"]);
  assert.equal(cluster.releases()[0]?.note?.action, "rollback to 1");

  await cluster.rollBack({ rollbackTo: 1, withSecrets: true });
  assertRelease(cluster.fake.view, 1);
  await cluster.deploy(release(3));
  assert.equal(migrations(cluster).filter((id) => !ran.includes(id)).length, 1);
});

test("it recreates removed services and removes added ones", async () => {
  const without = (stack: StackSpec, name: string): StackSpec => ({
    ...stack,
    services: stack.services.filter(({ spec }) => spec?.name !== name),
  });
  const cluster = await after(without(release(1), "shop_admin"), without(release(2), "shop_mail"));
  cluster.pass();
  await cluster.rollBack();
  cluster.pass();
  const running = cluster.running();
  assert.deepEqual(
    [running["shop_admin"], running["shop_mail"]?.length, cluster.imageOf("shop_mail")],
    [undefined, 2, "good:1"],
  );
});

test("repeated rollbacks go further back, past failed and undone releases, unless one is named", async () => {
  const cluster = await after(release(1), release(2), release(3, { web: "sick" }), release(4));
  const rolledBack = async (rollbackTo = 0): Promise<string> => {
    await cluster.rollBack({ rollbackTo });
    return cluster.imageOf(WEB);
  };
  assert.equal(await rolledBack(), "good:2");
  await cluster.deploy(release(6));
  assert.deepEqual([await rolledBack(), await rolledBack()], ["good:2", "good:1"]);
  await assert.rejects(rolledBack(), /no earlier release that succeeded/);
  assert.equal(await rolledBack(4), "good:4");
  await assert.rejects(rolledBack(77), /has no release 77/);
});

test("a failed release that is named is deployed again, unless it never reached a service", async () => {
  const cluster = await after(release(1));
  await cluster.deploy(shop(1, { migrate: "once", web: "sick" }));
  assert.equal((await cluster.rollBack({ rollbackTo: 2 })).state, DeploymentState.ROLLED_BACK);
  await cluster.deploy(release(4, { db: "sick" }));
  await assert.rejects(cluster.rollBack({ rollbackTo: 4 }), /cannot be restored, because it never reached service/);
  assert.deepEqual([cluster.imageOf(WEB), cluster.history().at(-1)], ["good:1", "1 running"]);
});

test("a deploy that was left half done returns to the release before it", async () => {
  const cluster = await after(release(1), release(2));
  await cluster.deploy(release(3, { api: "sick" }), { noRollback: true });
  assert.deepEqual(cluster.history(), ["3 failed", "2 complete", "1 complete"]);
  await cluster.rollBack();
  assert.deepEqual([cluster.imageOf("shop_db"), cluster.imageOf("shop_api")], ["good:2", "good:2"]);
});

test("a release that was rolled back does not return with another change", async () => {
  const cluster = await after(release(1), release(2));
  await cluster.rollBack();
  await assert.rejects(cluster.update(WEB, { rollbackTo: 0 }), /from release 2, which was rolled back: .* --to 2/);
  await assert.rejects(cluster.send(release(2)), /shop_db returns to release 2, which was rolled back/);
  const ran = migrations(cluster);
  await cluster.control.setFile({ kind: FileKind.SECRET, ref: "shop_password", data: Buffer.from("new") }, LOCAL);
  cluster.pass();
  await cluster.deploy(release(5, { web: "sick" }));
  assert.deepEqual([cluster.imageOf(WEB), cluster.imageOf("shop_db")], ["good:1", "good:1"]);
  assert.equal(migrations(cluster).filter((id) => !ran.includes(id)).length, 1);
  const { dataChanges } = await cluster.send(release(2), { dryRun: true });
  assert.equal((await cluster.deploy(release(2), { dataChanges })).state, DeploymentState.COMPLETE);
});

test("the running stack deploys again without a change, and not after another command has changed it", async () => {
  const cluster = await after(release(1));
  cluster.releases();
  const [stack, options] = await exported(cluster.control, { stack: "shop" });
  const { steps } = await cluster.send(stack, { ...options, dryRun: true });
  assert.deepEqual(
    steps.filter(({ action }) => action !== Action.KEEP),
    [],
  );
  await cluster.setImage(WEB, "stuck:2");
  await assert.rejects(cluster.send(stack, options), /another command has just changed stack shop/);
  cluster.releases();
  await assert.rejects(exported(cluster.control, { stack: "shop" }), /release 2 of stack shop has not completed/);
  await cluster.rollBack();
  assert.deepEqual(cluster.history(), ["3 running", "2 cancelled", "1 complete"]);
});

test("a manual change in a restored release still differs from its file", async () => {
  const cluster = new ReleaseCluster();
  await cluster.deploy(release(1), { source: Buffer.from("one") });
  await cluster.setImage(WEB, "good:manual");
  cluster.pass();
  await cluster.deploy(release(3), { source: Buffer.from("three") });
  await cluster.rollBack();
  const { differences, source } = await cluster.control.getStackVersions({ stack: "shop", number: 0 }, LOCAL);
  assert.deepEqual([Buffer.from(source).toString(), differences.map(({ name }) => name)], ["one", [WEB]]);
});
