// Tests that a removed stack, and the secrets and variables that are removed from one, can be restored.

import assert from "node:assert/strict";
import { test } from "node:test";
import { checkRoomForCopies } from "../../../../../manager/lifecycle/services/trash/room.ts";
import { currentVersion } from "../../../../../manager/mechanisms/secret-store/stored.ts";
import { kindOf, newestFirst } from "../../../../../manager/mechanisms/trash/items.ts";
import { imageNeeds } from "../../../../../manager/persistence/store/image-needs.ts";
import { FileKind } from "../../../../../proto/gen/files.ts";
import { FileSpec, RegistryLogin } from "../../../../../proto/gen/specs.ts";
import { StackSettings } from "../../../../../proto/gen/stack-projects.ts";
import { SetStackVariablesRequest } from "../../../../../proto/gen/stack-variables.ts";
import { StackFile, type StackSpec } from "../../../../../proto/gen/stacks.ts";
import { RestoreTrashRequest } from "../../../../../proto/gen/trash-control.ts";
import { TrashedObject } from "../../../../../proto/gen/trashed-stacks.ts";
import { LEVEL } from "../../../../../proto/model/levels.ts";
import { DeploymentState, STACK_LABEL, withMeta } from "../../../../../proto/model/service/stack.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { stackMessages } from "../../../../../proto/rpc/stack-messages.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { ReleaseCluster, exported } from "../../../../support/clusters/release-cluster.ts";
import { assertReleasesWhole, whyReleasesUnsettled } from "../../../../support/clusters/release-invariants.ts";
import { assertRelease, shop } from "../../../../support/fixtures/shop.ts";
import { Bench, assertDenied, service } from "../../control/users/deployer/support/bench.ts";

const release = (number: number): StackSpec => shop(number, { migrate: "once" });

class Cluster extends ReleaseCluster {
  #requests = 0;

  static async after(...stacks: readonly StackSpec[]): Promise<Cluster> {
    const cluster = new Cluster();
    cluster.fake.afterRun = assertReleasesWhole;
    for (const stack of stacks) await cluster.deploy(stack);
    return cluster;
  }

  /** Newest first. */
  items() {
    while (this.fake.run());
    return newestFirst(this.fake.view.trashItems.all());
  }

  listed(): readonly string[] {
    return this.items().map((item) => `${kindOf(item)} ${item.name}`);
  }

  async restore(trashItemId = this.items()[0]?.id): Promise<DeploymentState> {
    return (await this.deploy(...(await exported(this.control, { stack: "shop", trashItemId })))).state;
  }

  restorePart(ref: string): Promise<unknown> {
    return this.control.restoreTrash(RestoreTrashRequest.create({ ref }), LOCAL);
  }

  async variables(values?: Readonly<Record<string, string>> | null) {
    const { revision, variables } = await this.control.getStackVariables({ stack: "shop", from: "" }, LOCAL);
    if (values === undefined) return variables?.values;
    const change = { revision, variables: values === null ? undefined : { values } };
    const requestId = `request-${(this.#requests += 1)}`;
    const request = { stack: "shop", change, removes: values === null, mayBeDeployed: true, requestId };
    await this.control.setStackVariables(SetStackVariablesRequest.create(request), LOCAL);
    return undefined;
  }

  content(name: string): string {
    const { view } = this.fake;
    const [file] = [...view.secrets.byName(name), ...view.configs.byName(name)];
    return Buffer.from((file && currentVersion(view, file)?.data) ?? []).toString();
  }
}

test("a restored stack has its secrets, settings, credentials and releases, and runs no job again", async () => {
  const cluster = await Cluster.after(release(1));
  const logins = [RegistryLogin.create({ registry: "docker.io", username: "u", password: "p" })];
  await cluster.deploy(release(2), { logins: { logins }, settings: StackSettings.create({ profiles: ["debug"] }) });
  const dates = cluster.releases().map(({ createdAtMs }) => createdAtMs);
  const passwords = () => cluster.fake.view.registryCredentials.all().map(({ spec }) => spec.password);
  const credentials = passwords();
  assert.ok(credentials.length > 0);
  await cluster.variables({ A: "1" });
  await cluster.remove();
  await cluster.variables(null);
  cluster.pass(1_800);
  assert.deepEqual([cluster.history(), passwords(), cluster.fake.view.fileVersions.all()], [[], [], []]);
  assert.ok(imageNeeds(cluster.fake.view).some(({ container }) => container.image === "good:1"));
  cluster.fake.newLeader();

  const id = cluster.items().find((item) => kindOf(item) === "stack")?.id;
  assert.equal(await cluster.restore(id), DeploymentState.COMPLETE);
  assert.equal(cluster.imageOf("shop_web"), "good:2");
  assert.deepEqual(cluster.fake.view.tasks.byService(cluster.service("shop_migrate").id), []);
  assert.deepEqual(cluster.history(), ["3 running", "2 complete", "1 complete"]);
  assert.deepEqual(
    cluster.releases().flatMap(({ createdAtMs, number }) => (number < 3 ? createdAtMs : [])),
    dates,
  );
  assert.deepEqual([passwords(), await cluster.variables()], [credentials, { A: "1" }]);
  const { settings } = await cluster.control.getStackVersions({ stack: "shop", number: 0 }, LOCAL);
  assert.deepEqual(settings?.profiles, ["debug"]);
  assert.deepEqual(cluster.listed(), ["variables shop/variables"]);
  assert.equal(whyReleasesUnsettled(cluster.fake.view, "shop"), undefined);

  await cluster.remove();
  assert.equal(await cluster.restore(), DeploymentState.COMPLETE);
  assert.equal((await cluster.rollBack({ withSecrets: true })).state, DeploymentState.COMPLETE);
  assertRelease(cluster.fake.view, 1);
});

test("the name is free at once, and a restore overwrites nothing", async () => {
  const cluster = await Cluster.after(release(1));
  await cluster.variables({ A: "1" });
  await cluster.remove();
  const first = cluster.items()[0]?.id;
  await cluster.deploy(release(2), { variables: { revision: "request-1", variables: { values: { A: "2" } } } });
  assert.deepEqual(cluster.history(), ["1 running"]);
  await assert.rejects(cluster.restore(first), { code: "AlreadyExists", message: /stack rm shop/ });
  await cluster.remove();
  assert.equal(cluster.listed().filter((each) => each === "stack shop").length, 2);
  await assert.rejects(cluster.restore(first), { code: "AlreadyExists", message: /another value for A/ });
  await cluster.variables(null);
  assert.equal(await cluster.restore(first), DeploymentState.COMPLETE);
  assertRelease(cluster.fake.view, 1);
  assert.deepEqual(await cluster.variables(), { A: "1" });
});

test("a failed restore can be repeated, and neither it nor a failed first deploy or a preview adds an item", async () => {
  const cluster = await Cluster.after(shop(1, { migrate: "once", web: "crash" }));
  await cluster.deploy(release(1), { expiresMs: 3_600_000 });
  await cluster.remove();
  assert.deepEqual([cluster.listed(), cluster.fake.view.trashedObjects.count()], [[], 0]);

  await cluster.deploy(release(1));
  await cluster.remove();
  const { fate } = cluster.fake;
  cluster.fake.fate = ({ status }) => (status.state === TaskState.STARTING ? TaskState.FAILED : undefined);
  assert.equal(await cluster.restore(), DeploymentState.ROLLED_BACK);
  assert.deepEqual([cluster.listed(), cluster.fake.view.secrets.count()], [["stack shop"], 0]);
  cluster.fake.fate = fate;
  assert.equal(await cluster.restore(), DeploymentState.COMPLETE);
  assert.deepEqual([cluster.listed(), cluster.fake.view.trashedObjects.count()], [[], 0]);
});

test("a stack whose expiry was forced goes to the trash when that runs out", async () => {
  const cluster = await Cluster.after(release(1));
  await cluster.deploy(release(1), { expiresMs: 60_000, forceExpiry: true });
  cluster.until(() => cluster.fake.view.expirations.count() === 0);
  assert.equal(await cluster.restore(), DeploymentState.COMPLETE);
  assertRelease(cluster.fake.view, 1);
});

test("a preview's expiry does not destroy the secrets and variables that it found under its name", async () => {
  const cluster = await Cluster.after();
  const spec = FileSpec.create({ name: "shop_key", labels: { [STACK_LABEL]: "shop" } });
  await cluster.control.createFile({ kind: FileKind.SECRET, spec, data: Buffer.from("old") }, LOCAL);
  await cluster.variables({ A: "1" });
  cluster.pass(1);
  await cluster.deploy(release(1), { expiresMs: 60_000, variables: { revision: "request-1", variables: undefined } });
  cluster.until(() => cluster.fake.view.expirations.count() === 0);
  assert.deepEqual(cluster.listed().toSorted(), ["secret shop_key", "variables shop/variables"]);
});

test("restoring a secret or variables into a preview does not let its expiry destroy them", async () => {
  const cluster = await Cluster.after();
  const spec = FileSpec.create({ name: "shop_old", labels: { [STACK_LABEL]: "shop" } });
  await cluster.control.createFile({ kind: FileKind.SECRET, spec, data: Buffer.from("old") }, LOCAL);
  await cluster.control.removeFile({ kind: FileKind.SECRET, ref: "shop_old" }, LOCAL);
  await cluster.variables({ A: "1" });
  await cluster.variables(null);
  const restoreBoth = async (): Promise<void> => {
    for (const ref of ["shop_old", "shop/variables"]) await cluster.restorePart(ref);
    assert.deepEqual([cluster.content("shop_old"), await cluster.variables()], ["old", { A: "1" }]);
  };
  await cluster.deploy(release(1), { expiresMs: 60_000 });
  await restoreBoth();
  cluster.until(() => cluster.fake.view.expirations.count() === 0);
  assert.equal(cluster.content("shop_old"), "");
  await restoreBoth();
  assert.deepEqual(cluster.listed(), []);
});

test("a preview's expiry keeps the variables that were set after the stack of its name was removed", async () => {
  const cluster = await Cluster.after(release(1));
  await cluster.remove();
  await cluster.variables({ A: "1" });
  cluster.pass(1);
  await cluster.deploy(release(1), { expiresMs: 60_000, variables: { revision: "request-1", variables: undefined } });
  cluster.until(() => cluster.fake.view.expirations.count() === 0);
  await cluster.restorePart("shop/variables");
  assert.deepEqual(await cluster.variables(), { A: "1" });
});

test("an upgrade keeps a deployer from removing a stack, but not an admin", async () => {
  const bench = await Bench.open();
  const { fake } = bench;
  fake.store.attach(fake.proposer, { rejection: ({ level }) => (level < LEVEL ? undefined : "it can be rolled back") });
  await bench.createAsAdmin(service());
  const ci = { ...LOCAL, caller: { kind: "user" }, user: bench.user } as typeof LOCAL;
  const request = { stack: "shop", requestId: "" };
  await assert.rejects(bench.ci.removeStack(request, ci), /could not be undone/);
  await assert.rejects(bench.ci.removeService({ ref: "shop_web" }, ci), /could not be undone/);
  assert.equal((await bench.control.removeStack(request, LOCAL)).state, DeploymentState.REMOVING);
  assert.equal(bench.fake.view.trashedObjects.count(), 0);
});

test("removing it object by object, as Docker's CLI does, gives one item with all of it", async () => {
  const cluster = await Cluster.after(release(1), release(2));
  const { control, fake } = cluster;
  const services = fake.view.services.all();
  for (const { id } of services) {
    assert.deepEqual(cluster.listed(), []);
    await control.removeService({ ref: id, undoesCreate: true }, LOCAL);
    cluster.pass(1);
  }
  for (const { id } of fake.view.secrets.all()) await control.removeFile({ kind: FileKind.SECRET, ref: id }, LOCAL);
  assert.deepEqual(cluster.listed(), ["stack shop"]);
  assert.equal(await cluster.restore(), DeploymentState.COMPLETE);
  assert.equal(fake.view.services.count(), services.length);
  await cluster.rollBack({ withSecrets: true });
  assertRelease(fake.view, 1);
});

test("the copies for the removal of one service are deleted later", async () => {
  const cluster = await Cluster.after(release(1));
  await cluster.control.removeService({ ref: "shop_mail" }, LOCAL);
  cluster.pass(1);
  cluster.fake.nowMs += 1_300_000;
  assert.deepEqual([cluster.listed(), cluster.fake.view.trashedObjects.count()], [[], 0]);
});

test("contents beyond one transaction are stored once for equal stacks, until the last is purged", async () => {
  const configs = ["a", "b", "c"].map((key) => StackFile.create({ name: `shop_${key}`, data: Buffer.alloc(1e6, key) }));
  const cluster = await Cluster.after();
  for (let round = 0; round < 3; round += 1) {
    await cluster.deploy({ ...release(1), configs });
    await cluster.remove();
  }
  const large = (): number => cluster.fake.view.trashedObjects.all().filter(({ data }) => data.length === 1e6).length;
  assert.equal(large(), 3);
  const [newest, ...others] = cluster.items().map(({ id }) => id);
  await cluster.control.purgeTrash({ itemIds: others }, LOCAL);
  assert.equal(await cluster.restore(newest), DeploymentState.COMPLETE);
  assert.equal(cluster.content("shop_c"), "c".repeat(1e6));
  assert.deepEqual([cluster.listed(), large()], [[], 0]);
});

test("a removed secret returns with its versions, so that a rollback works again", async () => {
  const cluster = await Cluster.after(release(1), release(2));
  const name = cluster.fake.view.secrets.all()[0]?.spec.name ?? "";
  const services = release(3).services.map((each) => {
    const { task } = each.spec ?? assert.fail();
    return { ...each, spec: { ...each.spec, task: { ...task, container: { ...task?.container, secrets: [] } } } };
  });
  await cluster.deploy({ ...release(3), secrets: [], services } as StackSpec);
  await cluster.control.removeFile({ kind: FileKind.SECRET, ref: name }, LOCAL);
  await assert.rejects(cluster.rollBack(), /which was removed/);
  await cluster.restorePart(name);
  await cluster.rollBack({ rollbackTo: 1, withSecrets: true });
  assertRelease(cluster.fake.view, 1);
});

test("the content of an unused secret and the values of variables survive being overwritten", async () => {
  const cluster = await Cluster.after();
  const secret = { kind: FileKind.SECRET, ref: "shop_key" };
  const spec = FileSpec.create({ name: "shop_key", labels: { [STACK_LABEL]: "shop" } });
  await cluster.control.createFile({ ...secret, spec, data: Buffer.from("old") }, LOCAL);
  await cluster.control.setFile({ ...secret, data: Buffer.from("new") }, LOCAL);
  const id = cluster.items()[0]?.id ?? "";
  await assert.rejects(cluster.restorePart(id), { code: "AlreadyExists" });
  await cluster.control.removeFile(secret, LOCAL);
  await cluster.restorePart(id);
  assert.equal(cluster.content("shop_key"), "old");

  await cluster.variables({ A: "1", B: "2" });
  await cluster.variables({ A: "1", C: "3" });
  await cluster.restorePart("shop/variables");
  assert.deepEqual(await cluster.variables(), { A: "1", B: "2", C: "3" });
});

test("a secret's content goes to the trash when later changes leave no rollback to it", async () => {
  const cluster = await Cluster.after(release(1));
  const name = cluster.fake.view.secrets.all()[0]?.spec.name ?? "";
  const first = cluster.content(name);
  let number = 1;
  while (cluster.listed().length === 0 && number < 20) await cluster.deploy(release((number += 1)));
  assert.deepEqual(cluster.listed(), [`secret ${name}`]);
  assert.ok(number > 10, "the trash gets nothing that a rollback can bring back");
  const id = cluster.items()[0]?.id ?? "";
  await cluster.remove();
  assert.deepEqual(cluster.listed().toSorted(), [`secret ${name}`, "stack shop"]);
  await cluster.restorePart(id);
  assert.equal(cluster.content(name), first);
});

test("a deployer restores only their own stacks, completely and under their present grants", async () => {
  const bench = await Bench.open();
  const idOf = (stack: string) => bench.fake.view.trashItems.byName(stack)[0]?.id;
  await bench.control.removeStack({ stack: "bank", requestId: "" }, LOCAL);
  await assert.rejects(exported(bench.ci, { stack: "shop", trashItemId: idOf("bank") }), { code: "NotFound" });
  await assertDenied(exported(bench.ci, { stack: "bank", trashItemId: idOf("bank") }), /no access to stack bank/);

  bench.allow("port=8080");
  const endpoint = { ports: [{ targetPort: 80, publishedPort: 8080 }] };
  await bench.create(service({}, {}, { endpoint }));
  await bench.ci.removeStack({ stack: "shop", requestId: "" }, LOCAL);
  bench.finish();
  const [stack, options] = await exported(bench.ci, { stack: "shop", trashItemId: idOf("shop") });
  await assert.rejects(bench.submit({ ...stack, secrets: [] }, options), /as it was exported/);
  bench.allow();
  await assertDenied(bench.submit(stack, options), /port=8080/);
  bench.allow("port=8080");
  await bench.submit(stack, options);
  assert.equal(bench.finish().state, DeploymentState.COMPLETE);

  await bench.ci.removeFile({ kind: FileKind.SECRET, ref: "shop_key" }, LOCAL);
  await bench.ci.restoreTrash(RestoreTrashRequest.create({ ref: "shop_key" }), LOCAL);
  assert.equal(bench.fake.view.secrets.byName("shop_key").length, 1);
});

test("a deployer whose share is full can remove and restore, but not add", async () => {
  const bench = await Bench.open();
  const ci = { ...LOCAL, caller: { kind: "user" }, user: bench.user } as typeof LOCAL;
  await bench.create(service());
  const data = new Uint8Array(1e6);
  for (let at = 0; at < 34; at += 1)
    bench.fake.commit((tx) =>
      tx.trashedObjects.create(withMeta(TrashedObject.create({ id: `big${at}`, stack: "shop", data }))),
    );
  await bench.ci.removeStack({ stack: "shop", requestId: "" }, ci);
  bench.finish();
  await assert.rejects(bench.ci.createService({ spec: service() }, ci), { code: "ResourceExhausted" });
  checkRoomForCopies(bench.fake.view, { stack: "bank", user: undefined });
  const trashItemId = bench.fake.view.trashItems.byName("shop")[0]?.id;
  const [stack, options] = await exported(bench.ci, { stack: "shop", trashItemId });
  await collectPages(bench.ci.deployStack(stackMessages(stack, options), ci));
  assert.equal(bench.finish().state, DeploymentState.COMPLETE);
});
