// Tests when the control API accepts encrypted networks and --encrypt-data-path, and what it stores.

import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeSpec, PortConfig_Protocol } from "../../../../proto/gen/specs.ts";
import { StackSpec } from "../../../../proto/gen/stacks.ts";
import { LOCAL, create, make, spec } from "../../../support/clusters/network-control.ts";
import { StackCluster } from "../../../support/clusters/stack-cluster.ts";
import { TunnelCluster } from "../../../support/clusters/tunnel-cluster.ts";
import { addNode } from "../../../support/manager/cluster-state.ts";
import { withWireGuard, withoutWireGuard } from "../../../support/fixtures/tunnel-nodes.ts";

const ENCRYPTED = { options: { encrypted: "" } };
const DIRECT = { options: { "tsswarm.datapath": "direct" } };
const ON = { encryptDataPath: true };

test("the setting names the nodes that cannot encrypt", async (t) => {
  const cluster = await TunnelCluster.open(t);
  for (const each of [withWireGuard("a"), withoutWireGuard("b")]) await cluster.register(each);
  const storedKey = () => cluster.store.view().nodes.get("a")?.description.tunnel?.publicKey;
  await assert.rejects(cluster.update(ON), {
    code: "FailedPrecondition",
    message: "--encrypt-data-path needs WireGuard on every node; node b has no WireGuard: install wireguard-go on b",
  });
  await cluster.register(withWireGuard("b"));
  await cluster.update(ON);
  assert.equal(storedKey()?.length, 44);
});

test("an encrypted network warns about the nodes that cannot use it", async (t) => {
  const cluster = await TunnelCluster.open(t);
  for (const each of [withWireGuard("a"), withoutWireGuard("c")]) await cluster.register(each);
  const request = { spec: spec("secret", ENCRYPTED) };
  const { warnings } = await cluster.control.createNetwork(request, LOCAL);
  assert.deepEqual(warnings, [
    "not every node can use this encrypted network; node c has no WireGuard: install wireguard-go on c",
  ]);
});

test("direct networks and encryption exclude each other, in either order", async (t) => {
  const cluster = await TunnelCluster.open(t);
  const { control } = cluster;
  const both = { options: { ...ENCRYPTED.options, ...DIRECT.options } };
  await assert.rejects(make(control, "x", both), /the direct datapath cannot be encrypted/);
  await make(control, "fast", DIRECT);
  await assert.rejects(cluster.update(ON), /direct datapath: remove fast first$/);
  await control.removeNetwork({ ref: "fast" }, LOCAL);
  await cluster.update(ON);
  await assert.rejects(make(control, "fast", DIRECT), /"tsswarm swarm update --encrypt-data-path=false"$/);
});

test("the tunnel's port is reserved only while it is used, and is never taken from a service", async (t) => {
  const cluster = await TunnelCluster.open(t);
  const { control } = cluster;
  const publish = (name: string, publishedPort: number) =>
    create(control, name, { ports: [{ publishedPort, targetPort: 53, protocol: PortConfig_Protocol.UDP }] });
  await publish("dns", 4_797);
  const taken = /the tunnel's port 4797\/udp is published by service dns: .* --tunnel-port/;
  await assert.rejects(make(control, "secret", ENCRYPTED), taken);
  await assert.rejects(cluster.update(ON), taken);
  await assert.rejects(cluster.update({ tunnelPort: 4_789 }), /is the data path port/);
  await cluster.update({ tunnelPort: 5_000 });
  await make(control, "secret", ENCRYPTED);
  await assert.rejects(publish("other", 5_000), /port 5000\/udp is reserved by the cluster/);
  await assert.rejects(cluster.update({ tunnelPort: 4_797 }), taken);
});

test("clients that do not know the settings keep them", async (t) => {
  const cluster = await TunnelCluster.open(t);
  const { control, store } = cluster;
  await cluster.register(withWireGuard("a"));
  const settings = () => [store.view().clusters.all()[0]?.spec].flatMap((s) => [s?.encryptDataPath, s?.tunnelPort]);
  await cluster.update({ ...ON, tunnelPort: 5_000 });
  await cluster.update({ taskHistoryLimit: 3 });
  assert.deepEqual(settings(), [true, 5_000]);
  await cluster.update({ encryptDataPath: false, tunnelPort: 4_797 });
  assert.deepEqual(settings(), [false, undefined]);
  const relays = [];
  for (const relay of [true, undefined, false]) {
    const version = store.view().nodes.get("a")?.meta.version ?? 0;
    relays.push((await control.updateNode({ id: "a", version, spec: NodeSpec.create({ relay }) }, LOCAL)).spec?.relay);
  }
  assert.deepEqual(relays, [true, true, undefined]);
});

test("a stack's network stays encrypted if a later file omits the option, also after the stack's removal", async () => {
  const cluster = new StackCluster();
  const stack = (name: string, options = {}) => StackSpec.create({ name: "shop", networks: [{ name, options }] });
  const optionsOf = (name: string) => cluster.fake.view.networks.byName(name)[0]?.spec.options;
  await cluster.deploy(stack("shop_back", ENCRYPTED.options));
  await cluster.deploy(stack("shop_back"));
  assert.deepEqual(optionsOf("shop_back"), ENCRYPTED.options);
  for (let again = 0; again < 2; again += 1) {
    await cluster.remove();
    assert.equal(optionsOf("shop_back"), undefined);
    await cluster.deploy(stack("shop_back"));
    assert.deepEqual(optionsOf("shop_back"), ENCRYPTED.options);
  }
  await cluster.remove();
  await cluster.deploy(stack("shop_other"));
  assert.deepEqual(optionsOf("shop_other"), {});
});

test("after a restore, nodes keep the encryption and the port that they use", async (t) => {
  const cluster = await TunnelCluster.open(t);
  const { control, store } = cluster;
  await make(control, "fast", DIRECT);
  await make(control, "back");
  const settings = () => [store.view().clusters.all()[0]?.spec].flatMap((s) => [s?.encryptDataPath, s?.tunnelPort]);
  const optionsOf = (name: string) => store.view().networks.byName(name)[0]?.spec.options;
  const inUse = { dataPath: true, networks: ["back"], tunnelPort: 5_000 };
  await cluster.register(withWireGuard("m"), inUse);
  assert.deepEqual(settings(), [undefined, undefined], "a node that missed a change has no say without a restore");
  for (const id of ["a", "late"]) await addNode(store, id, { mayRejoin: true });
  const { table } = await cluster.register(withWireGuard("a"), inUse);
  assert.deepEqual(settings(), [true, 5_000]);
  assert.ok(table.networks.values().some(({ encrypted, ingress }) => encrypted && ingress));
  assert.deepEqual([optionsOf("fast"), optionsOf("back")], [{}, ENCRYPTED.options]);
  await cluster.register(withWireGuard("late"), { dataPath: false, networks: [], tunnelPort: 6_000 });
  assert.deepEqual(settings(), [true, 5_000]);
});

test("a stack fails if it asks to encrypt a network that exists in clear", async () => {
  const cluster = new StackCluster();
  const stack = (name: string, options: Record<string, string>) =>
    StackSpec.create({ name: "shop", networks: [{ name, options }] });
  await cluster.deploy(stack("shop_old", {}));
  await assert.rejects(cluster.send(stack("shop_old", ENCRYPTED.options)), /it exists and is not encrypted/);
  for (let again = 0; again < 2; again += 1) await cluster.deploy(stack("shop_new", ENCRYPTED.options));
  assert.deepEqual(cluster.fake.view.networks.byName("shop_new")[0]?.spec.options, ENCRYPTED.options);
});
