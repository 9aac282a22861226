// Tests that a deployer needs the name of a protected stack to remove any part of it, and how long the protection lasts.

import assert from "node:assert/strict";
import { test } from "node:test";
import { FileKind } from "../../../../../../proto/gen/files.ts";
import { Deployment, StackSpec } from "../../../../../../proto/gen/stacks.ts";
import { hasEnded, withMeta } from "../../../../../../proto/model/service/stack.ts";
import { LOCAL } from "../../../../../support/clusters/network-control.ts";
import { Bench, service } from "./support/bench.ts";
import { protectingStore } from "../../../../../../manager/control/deployer/protection.ts";
import { addToTrash } from "../../../../../../manager/mechanisms/trash/items.ts";

const NEEDS_NAME = { code: "FailedPrecondition", reason: { code: "stack-protected", fields: { stack: "shop" } } };
const SHOP = { stack: "shop", requestId: "" };

function stackOf(names: readonly string[], isProtected?: true): StackSpec {
  const services = names.map((name) => ({ spec: service({}, {}, { name: `shop_${name}` }) }));
  return StackSpec.fromPartial({ name: "shop", services, isProtected });
}

async function deploy(bench: Bench, ...request: Parameters<Bench["submit"]>): Promise<void> {
  await bench.submit(...request);
  bench.until(() => bench.fake.view.deployments.all().every(hasEnded));
}

test("every removal needs the name, and changes nothing without it", async () => {
  const bench = await Bench.open();
  await deploy(bench, stackOf(["web", "db"], true));
  // A file without the key does not end the protection.
  await deploy(bench, stackOf(["web", "db"]));
  const calls = [
    () => bench.ci.removeStack(SHOP, LOCAL),
    () => bench.ci.removeService({ ref: "shop_db" }, LOCAL),
    () => bench.submit(stackOf(["web"]), { prune: true }),
    () => bench.ci.removeNetwork({ ref: "shop_net" }, LOCAL),
    () => bench.ci.removeFile({ kind: FileKind.SECRET, ref: "shop_key" }, LOCAL),
    () => bench.ci.setStackProtection({ stack: "shop", isProtected: false }, LOCAL),
  ];
  const { version } = bench.fake.view;
  for (bench.typedNames of [[], ["bank"]]) for (const call of calls) await assert.rejects(call(), NEEDS_NAME);
  assert.equal(bench.fake.view.version, version);
  await bench.control.removeService({ ref: "shop_web" }, LOCAL);
  bench.typedNames = ["shop"];
  await bench.ci.removeService({ ref: "shop_db" }, LOCAL);
  await bench.ci.setStackProtection({ stack: "shop", isProtected: false }, LOCAL);
  bench.typedNames = [];
  await bench.ci.removeStack(SHOP, LOCAL);
});

test("a deploy needs the name to fill a volume that has data, but not an empty one", async () => {
  const bench = await Bench.open();
  await deploy(bench, stackOf(["web"], true));
  const fill = (overwrites: boolean): Promise<unknown> => {
    const deployment = Deployment.fromPartial({ id: "d1", stack: "shop", fill: { volumes: [{ overwrites }] } });
    return protectingStore(bench.fake.store, []).update((tx) => tx.deployments.create(withMeta(deployment)));
  };
  await assert.rejects(fill(true), NEEDS_NAME);
  await fill(false);
});

test("a rollback with data needs the name before any of it is stored", async () => {
  const bench = await Bench.open();
  await deploy(bench, stackOf(["web"], true));
  const deployment = withMeta(Deployment.fromPartial({ id: "d1", stack: "shop", rewind: { volumes: ["shop_data"] } }));
  const stored = protectingStore(bench.fake.store, []).update((tx) => tx.deployments.create(deployment));
  await assert.rejects(stored, NEEDS_NAME);
});

test("the protection lasts while the trash has something of the stack", async () => {
  const bench = await Bench.open();
  const { fake } = bench;
  await deploy(bench, stackOf(["web"], true));
  fake.commit((tx) => addToTrash(tx, { id: "t1", name: "shop_data", stack: "shop", content: undefined }));
  await bench.control.removeStack(SHOP, LOCAL);
  bench.until(() => fake.view.deployments.all().every(hasEnded));
  const countAfterAnHour = (): number => {
    for (const ms of [0, 3_600_000]) {
      fake.nowMs += ms;
      fake.settle();
    }
    return fake.view.stackProtections.count();
  };
  assert.equal(countAfterAnHour(), 1);
  fake.commit((tx) => tx.trashItems.all().map(({ id }) => tx.trashItems.remove(id)));
  assert.equal(countAfterAnHour(), 0);
});

test("a protected stack never expires, and a preview ignores the key", async () => {
  const bench = await Bench.open();
  const expiring = { expiresMs: 3_600_000, forceExpiry: true };
  await deploy(bench, stackOf(["web"], true), expiring);
  assert.equal(bench.fake.view.stackProtections.count(), 0);
  await bench.ci.setStackProtection({ stack: "shop", isProtected: true }, LOCAL);
  assert.equal(bench.fake.view.expirations.count(), 0);
  bench.typedNames = ["shop"];
  await assert.rejects(bench.submit(stackOf(["web"]), expiring), /is protected, so it cannot expire/);
});

test("a deploy that is rolled back does not protect the stack", async () => {
  const bench = await Bench.open();
  await bench.submit(stackOf(["web"], true));
  assert.equal(bench.fake.view.stackProtections.count(), 1);
  await bench.ci.cancelDeployment(SHOP, LOCAL);
  bench.until(() => bench.fake.view.stackProtections.count() === 0);
});

test("only a stack that exists can be protected", async () => {
  const { control } = await Bench.open();
  await assert.rejects(control.setStackProtection({ stack: "shpo", isProtected: true }, LOCAL), { code: "NotFound" });
});
