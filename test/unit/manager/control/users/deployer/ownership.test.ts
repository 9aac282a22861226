// Tests that a deployer changes only their own objects, and gains nothing from what an admin gave a service.

import assert from "node:assert/strict";
import { test } from "node:test";
import { guardedStore } from "../../../../../../manager/control/deployer/guard.ts";
import { SteerUpdateRequest_Action } from "../../../../../../proto/gen/control.ts";
import { FileKind } from "../../../../../../proto/gen/files.ts";
import { FileSpec, Mount_Type, NetworkSpec, UpdateConfig_FailureAction } from "../../../../../../proto/gen/specs.ts";
import { STACK_LABEL } from "../../../../../../proto/model/service/stack.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { BANK, Bench, HOST_BIND, SHOP, assertDenied, replicas, service } from "./support/bench.ts";

const kind = FileKind.SECRET;
const data = Buffer.from("1");
const NEEDS_BIND = /requires the grant bind=\/srv/;

test("every call on another stack's object fails, even one that would change nothing", async () => {
  const bench = await Bench.open();
  let { ci } = bench;
  const { spec } = bench.service("bank_db");
  const file = { kind, ref: "bank_key" };
  const stack = { stack: "bank", requestId: "" };
  const calls = [
    () => bench.update(spec),
    () => bench.update({ ...spec, labels: SHOP }),
    () => bench.update(spec, { rollbackTo: 0 }),
    () => ci.planService({ id: "bank_db", spec: service({}, {}, { name: "bank_db" }) }, LOCAL),
    () => ci.removeService({ ref: "bank_db" }, LOCAL),
    () => ci.steerUpdate({ ref: "bank_db", action: SteerUpdateRequest_Action.PAUSE }, LOCAL),
    () => ci.removeNetwork({ ref: "bank_net" }, LOCAL),
    () => ci.setFile({ ...file, data }, LOCAL),
    () =>
      ci.updateFile(
        { ...file, version: 0, spec: FileSpec.create({ name: "bank_key" }), data: Buffer.from("2") },
        LOCAL,
      ),
    () => ci.removeFile(file, LOCAL),
  ];
  const stackCalls = [
    () => ci.removeStack(stack, LOCAL),
    () => ci.cancelDeployment(stack, LOCAL),
    () => ci.postponeExpiry(stack, LOCAL),
    () => ci.setStackProtection({ stack: "bank", isProtected: true }, LOCAL),
    () => ci.getStackVariables({ ...stack, from: "" }, LOCAL),
    () => ci.setStackVariables({ ...stack, change: undefined, removes: true, mayBeDeployed: true }, LOCAL),
    () => ci.getStackVersions({ ...stack, number: 0 }, LOCAL),
    () => ci.planDataRollback({ ...stack, to: 0, before: 0 }, LOCAL),
    () => Array.fromAsync(ci.exportRelease({ ...stack, withSecrets: false, keep: [] }, LOCAL)),
  ];
  for (const call of calls) await assert.rejects(call(), { code: "NotFound" });
  // A grant shows an object, but does not allow changing it.
  bench.allow("service=bank_db", "network=bank_net", "secret=*");
  ({ ci } = bench);
  for (const call of [...calls, ...stackCalls])
    await assertDenied(call(), /^user ci \(deployer\) has no access to stack bank; [^\n]*$/);
  await assertDenied(ci.removeFile({ kind, ref: "shop_loose" }, LOCAL), /outside a stack/);
  await assertDenied(ci.pruneNetworks({ filters: [] }, LOCAL), /requires the admin role/);
});

test("a deployer creates, changes and removes their own objects", async () => {
  const bench = await Bench.open();
  await bench.ci.createFile({ kind, spec: { ...FileSpec.create({ name: "shop_new" }), labels: SHOP }, data }, LOCAL);
  await bench.create(service({ secrets: [{ name: "shop_new" }] }));
  const { serviceIds } = await bench.ci.setFile({ kind, ref: "shop_new", data: Buffer.from("2") }, LOCAL);
  assert.deepEqual(serviceIds, [bench.service("shop_web").id]);
  await bench.update(service({ image: "web:2" }, {}, replicas(3)));
  await bench.update(service(), { rollbackTo: 1 });
  assert.equal(bench.service("shop_web").spec.task.container.image, "web:1");
  await bench.ci.removeService({ ref: "shop_web" }, LOCAL);
  await bench.ci.removeFile({ kind, ref: "shop_new" }, LOCAL);
  await bench.ci.removeNetwork({ ref: "shop_net" }, LOCAL);
});

test("an object needs the label of the user's stack, and keeps it", async () => {
  const bench = await Bench.open();
  const how = /--label com.docker.stack.namespace=shop/;
  await bench.create(service());
  const { version } = bench.fake.view.secrets.byName("shop_key")[0]?.meta ?? assert.fail();
  for (const labels of [{}, BANK]) {
    const file = (name: string): FileSpec => ({ ...FileSpec.create({ name }), labels });
    await assertDenied(bench.create(service({}, {}, { name: "shop_new", labels })), how);
    await assertDenied(bench.update(service({}, {}, { labels })), how);
    await assertDenied(
      bench.ci.createNetwork({ spec: { ...NetworkSpec.create({ name: "shop_new" }), labels } }, LOCAL),
      how,
    );
    await assertDenied(bench.ci.createFile({ kind, spec: file("shop_new"), data }, LOCAL), how);
    await assertDenied(
      bench.ci.updateFile({ kind, ref: "shop_key", version, spec: file("shop_key"), data }, LOCAL),
      how,
    );
  }
});

test("the names of a stack with a longer name are reserved, for services and volumes", async () => {
  const bench = await Bench.open();
  await bench.createAsAdmin(service({}, {}, { name: "shop_eu_db", labels: { [STACK_LABEL]: "shop_eu" } }));
  await assertDenied(bench.create(service({}, {}, { name: "shop_EU_web" })), /its name is reserved for stack shop_eu/);
  const mounts = [{ type: Mount_Type.VOLUME, source: "shop_eu_data", target: "/data" }];
  await assertDenied(bench.create(service({ mounts })), /grant volume=shop_eu_data/);
  await bench.create(service({}, {}, { name: "shop_europe" }));
});

test("the store denies writes that no handler checked", async () => {
  const bench = await Bench.open();
  const store = guardedStore(bench.fake.store, bench.user);
  const theirs = bench.service("bank_db");
  await assertDenied(
    store.update((tx) => tx.services.update({ ...theirs, spec: { ...theirs.spec, labels: SHOP } })),
    /belongs to stack bank/,
  );
  await assertDenied(
    store.update((tx) => tx.nodes.remove("n1")),
    /changing a node requires the admin role/,
  );
  await assertDenied(
    store.update((tx) => tx.revisions.remove(tx.revisions.all()[0]?.id ?? "")),
    /changing a revision/,
  );
  await bench.create(service());
  const own = bench.service("shop_web");
  const withForm = { ...own, spec: { ...own.spec, dockerForm: "{}" } };
  await assertDenied(
    store.update((tx) => tx.services.update(withForm)),
    /docker_form/,
  );
  const task = { ...own.spec.task, futureSetting: true };
  await assertDenied(
    store.update((tx) => tx.services.update({ ...own, spec: { ...own.spec, task } })),
    /future_setting requires the admin role/,
  );
  bench.changeUser({ stacks: [] });
  await assertDenied(
    store.update((tx) => tx.services.update({ ...own, pendingDelete: true })),
    /belongs to stack shop/,
  );
});

test("a deployer's Docker form is not stored", async () => {
  const bench = await Bench.open();
  await bench.create({ ...service(), dockerForm: "{}" });
  await bench.update({ ...service(), dockerForm: "{}" });
  assert.equal(bench.service("shop_web").spec.dockerForm, undefined);
});

test("the spec that is being written does not vouch for its own image", async () => {
  const bench = await Bench.open();
  await bench.createAsAdmin(service());
  bench.changeUser({ allow: [] });
  await assertDenied(bench.update(service({ image: "private:1" })), /image=/);
  await bench.update(service({ env: ["A=1"] }));
});

test("a service with an admin's bind mount can only shrink without the grant", async () => {
  const bench = await Bench.open();
  const container = { ...HOST_BIND, secrets: [{ name: "shop_key" }] };
  await bench.createAsAdmin(service(container, {}, replicas(3)));
  await assertDenied(bench.update(service({ ...container, image: "web:2" }, {}, replicas(1))), NEEDS_BIND);
  await assertDenied(bench.update(service(container, {}, replicas(4))), NEEDS_BIND);
  await assertDenied(bench.ci.setFile({ kind, ref: "shop_key", data: Buffer.from("2") }, LOCAL), NEEDS_BIND);
  await bench.update(service(container, {}, replicas(2)));
  await assertDenied(bench.update(service({}, {}, replicas(9)), { canary: 1 }), /earlier version.*bind=\/srv/);
  await bench.update(service());
  for (const rollbackTo of [0, 1]) await assertDenied(bench.update(service(), { rollbackTo }), NEEDS_BIND);
  bench.allow("bind=/srv");
  await bench.update(service(), { rollbackTo: 1 });
  bench.allow();
  await bench.ci.removeService({ ref: "shop_web" }, LOCAL);
});

test("an automatic rollback cannot bring back what an admin is removing", async () => {
  const bench = await Bench.open();
  await bench.createAsAdmin(service(HOST_BIND));
  bench.fake.settle();
  await bench.update(service({ image: "stuck:1" }), {}, bench.control);
  const update = { failureAction: UpdateConfig_FailureAction.ROLLBACK };
  await assertDenied(bench.update(service({ image: "crash:1" }, {}, { update })), /earlier version.*bind=\/srv/);
});

test("a secret that another stack's service uses cannot be changed", async () => {
  const bench = await Bench.open();
  await bench.createAsAdmin(service({ secrets: [{ name: "shop_key" }] }, {}, { name: "bank_web", labels: BANK }));
  await assertDenied(
    bench.ci.setFile({ kind, ref: "shop_key", data: Buffer.from("2") }, LOCAL),
    /used by service bank_web/,
  );
});

test("a deployer's volume is bound to the stack until a grant releases it, whoever updates the service", async () => {
  const bench = await Bench.open();
  const spec = service({
    mounts: [{ type: Mount_Type.VOLUME, source: "shop_data", target: "/data", volumeStack: "" }],
  });
  const plain = service({ mounts: [{ type: Mount_Type.VOLUME, source: "shop_data", target: "/data" }] });
  const stack = (): unknown => bench.service("shop_web").spec.task.container.mounts[0]?.volumeStack;
  await bench.create(spec);
  await bench.update(spec);
  await bench.update(plain, {}, bench.control);
  assert.deepEqual([stack(), bench.service("shop_web").specVersion], ["shop", 1]);
  bench.allow("volume=shop_data");
  await bench.update(plain);
  assert.equal(stack(), undefined);
});

test("an admin's volume options can be kept with a grant, but not changed", async () => {
  const bench = await Bench.open();
  const nfs = (image: string, device: string): ReturnType<typeof service> =>
    service({
      image,
      mounts: [
        { type: Mount_Type.VOLUME, source: "shop_data", target: "/data", volumeOptions: { type: "nfs", device } },
      ],
    });
  await bench.createAsAdmin(nfs("web:1", ":/shop"));
  await assertDenied(bench.update(nfs("web:2", ":/shop")), /grant volume=shop_data/);
  bench.allow("volume=shop_data");
  await assertDenied(bench.update(nfs("web:2", ":/bank")), /requires the admin role/);
  await bench.update(nfs("web:2", ":/shop"));
});

test("a volume that an admin mounted needs a grant, unless it was declared as a plain volume of the stack", async () => {
  const cases = [
    { fields: { volumeLabels: SHOP }, isFree: true },
    { fields: {}, isFree: false },
    { fields: { volumeLabels: SHOP, volumeOptions: { type: "none", o: "bind", device: "/srv" } }, isFree: false },
  ];
  for (const { fields, isFree } of cases) {
    const bench = await Bench.open();
    const mount = { type: Mount_Type.VOLUME, source: "shop_data", target: "/data" };
    await bench.createAsAdmin(service({ mounts: [{ ...mount, ...fields }] }));
    const update = bench.update(service({ image: "web:2", mounts: [{ ...mount, volumeLabels: SHOP }] }));
    await (isFree ? update : assertDenied(update, /grant volume=shop_data/));
  }
});

test("a deployer may give a size and replicas to the stack's own volumes only", async () => {
  const bench = await Bench.open();
  const sized = (source: string, size: string, replicas = "2"): ReturnType<typeof service> =>
    service({ mounts: [{ type: Mount_Type.VOLUME, source, target: "/data", volumeOptions: { size, replicas } }] });
  await bench.create(sized("shop_data", "1G"));
  await bench.update(sized("shop_data", "2G"));
  await bench.update(sized("shop_data", "3G"), {}, bench.control);
  assert.equal(bench.service("shop_web").spec.task.container.mounts[0]?.volumeStack, "shop");
  bench.allow("volume=bank_data");
  for (const spec of [sized("bank_data", "1G"), { ...sized("", "1G", "1"), anonymousVolumes: "discard" }])
    await assertDenied(bench.update(spec), /requires the admin role/);
});
