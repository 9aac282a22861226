// Tests the tunnel in the network table: who gets encrypted networks, whose keys count, and key rotation.

import assert from "node:assert/strict";
import { test } from "node:test";
import { taskReport } from "../../../../../agent/task-report.ts";
import { beginHold } from "../../../../../manager/features/state-backup/restore-hold.ts";
import { checkDescription } from "../../../../../manager/mechanisms/dispatcher/check-description.ts";
import { networkEntry, pathMtu } from "../../../../../manager/mechanisms/dispatcher/network/entries.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { NetworkEntry } from "../../../../../proto/gen/networks.ts";
import { DataPath, Network, type NodeDescription } from "../../../../../proto/gen/objects.ts";
import { addTask } from "../../../../support/manager/cluster-state.ts";
import { LOCAL, make } from "../../../../support/clusters/network-control.ts";
import { type Agent, TunnelCluster } from "../../../../support/clusters/tunnel-cluster.ts";
import { newKey, withWireGuard, withoutWireGuard } from "../../../../support/fixtures/tunnel-nodes.ts";

const ENCRYPTED = { options: { encrypted: "" } };

const tunnelOf = ({ table }: Agent, nodeId: string) => table.nodes.get(nodeId)?.tunnel;
const networksOf = ({ table }: Agent) =>
  Object.fromEntries([...table.networks.values()].map(({ encrypted, mtu, name }) => [name, [encrypted, mtu]]));

async function attach(cluster: TunnelCluster, nodeId: string, networkId: string): Promise<void> {
  await addTask(cluster.store, `on${nodeId}`, { nodeId, networks: [{ networkId, addresses: ["10.0.0.9/16"] }] });
  await cluster.settle();
}

test("nodes have a tunnel only while a network is encrypted, and its MTU allows for the widest overhead", async (t) => {
  const cluster = await TunnelCluster.open(t);
  const description = withWireGuard("a");
  const a = await cluster.register(description);
  await cluster.register(withoutWireGuard("b"));
  assert.equal(tunnelOf(a, "a"), undefined);
  const id = await make(cluster.control, "secret", { options: { encrypted: "false" } });
  await attach(cluster, "a", id);
  assert.deepEqual(networksOf(a), { ingress: [false, 1_450], secret: [true, 1_390] });
  const { address, mtu, port, publicKey } = tunnelOf(a, "a") ?? {};
  assert.deepEqual([address, mtu, port, publicKey], ["10.57.0.2", 1_440, 4_797, description.tunnel?.publicKey]);
  assert.equal(tunnelOf(a, "b"), undefined);
  await cluster.register({ ...withWireGuard("c"), dataPath: DataPath.create({ addr: "fd00::3", mtu: 9_000 }) });
  assert.deepEqual([tunnelOf(a, "a")?.mtu, networksOf(a)["secret"]], [1_420, [true, 1_370]]);
  await cluster.store.update((tx) => tx.tasks.remove("ona"));
  await cluster.control.removeNetwork({ ref: id }, LOCAL);
  await cluster.settle();
  assert.equal(tunnelOf(a, "a"), undefined);
});

test("a narrow path does not take an IPv6 network below the MTU that IPv6 needs", async (t) => {
  const cluster = await TunnelCluster.open(t);
  await cluster.register({ ...withWireGuard("a"), dataPath: DataPath.create({ mtu: 1_300 }) });
  const path = pathMtu(cluster.store.view().nodes.all());
  const mtuOf = (subnets: readonly string[], options: Record<string, string>): number => {
    const ipam = subnets.map((subnet) => ({ subnet }));
    return networkEntry(Network.create({ spec: { driver: "overlay", options }, ipam }), { cluster: undefined, path })
      .mtu;
  };
  const [v4, both] = [["10.1.0.0/24"], ["10.1.0.0/24", "fd00:1::/64"]];
  assert.deepEqual([mtuOf(v4, {}), mtuOf(v4, ENCRYPTED.options)], [1_250, 1_190]);
  assert.deepEqual([mtuOf(both, {}), mtuOf(both, ENCRYPTED.options)], [1_280, 1_280]);
});

test("the setting covers ingress, and a node has applied it once it acknowledges", async (t) => {
  const cluster = await TunnelCluster.open(t);
  const a = await cluster.register(withWireGuard("a"));
  const status = async () => (await cluster.control.getTunnel({}, LOCAL)).nodes.map((n) => [n.applied, n.error]);
  await a.acknowledge();
  assert.deepEqual(await status(), [[true, ""]]);
  await cluster.update({ encryptDataPath: true, tunnelPort: 5_000 });
  assert.deepEqual([networksOf(a), tunnelOf(a, "a")?.port], [{ ingress: [true, 1_390] }, 5_000]);
  assert.deepEqual(await status(), [[false, ""]]);
  await a.acknowledge("the port is in use");
  assert.deepEqual(await status(), [[true, "the port is in use"]]);
  await cluster.update({ encryptDataPath: false });
  assert.deepEqual([networksOf(a), tunnelOf(a, "a")], [{ ingress: [false, 1_450] }, undefined]);
  assert.deepEqual(await status(), [[false, ""]]);
});

test("malformed keys and addresses are rejected", () => {
  const key = newKey();
  const lowOrder = [Buffer.alloc(32), Buffer.from([1, ...Buffer.alloc(31)])].map((bytes) => bytes.toString("base64"));
  // The last one decodes to the same bytes as `key`.
  const respelled = `${key.slice(0, 42)}${String.fromCharCode(key.charCodeAt(42) + 1)}=`;
  for (const bad of ["x", `${key}\n`, ...lowOrder, respelled])
    for (const change of [{ publicKey: bad }, { nextPublicKey: bad }])
      assert.throws(() => checkDescription(withWireGuard("a", change)), /as its WireGuard key/);
  assert.throws(() => checkDescription(withWireGuard("a", { localAddr: "224.0.0.1" })), /as its local address/);
  checkDescription(withWireGuard("a", { publicKey: key, localAddr: "192.168.1.2" }));
});

test("a node cannot take another's current or next key", async (t) => {
  const cluster = await TunnelCluster.open(t);
  const [publicKey, nextPublicKey] = [newKey(), newKey()];
  const a = await cluster.register(withWireGuard("a", { publicKey, nextPublicKey }));
  await make(cluster.control, "secret", ENCRYPTED);
  for (const taken of [publicKey, nextPublicKey]) {
    await cluster.register(withWireGuard("b", { nextPublicKey: taken }));
    assert.equal(tunnelOf(a, "b")?.nextPublicKey, "");
    await cluster.register(withWireGuard("b", { publicKey: taken }));
    assert.equal(tunnelOf(a, "b"), undefined);
    assert.deepEqual([tunnelOf(a, "a")?.publicKey, tunnelOf(a, "a")?.nextPublicKey], [publicKey, nextPublicKey]);
  }
  assert.match((await cluster.control.getTunnel({}, LOCAL)).nodes[1]?.problem ?? "", /key of another node/);
});

test("a node is asked to rotate until it reports a new key", async (t) => {
  const cluster = await TunnelCluster.open(t);
  const [publicKey, next] = [newKey(), newKey()];
  const a = await cluster.register(withWireGuard("a"));
  const rotates = async (description: NodeDescription) => {
    await cluster.register(description);
    return tunnelOf(a, description.hostname)?.rotateKey;
  };
  await assert.rejects(cluster.update(undefined, true), /^SwarmError: no network is encrypted/);
  await make(cluster.control, "secret", ENCRYPTED);
  assert.equal(await rotates(withWireGuard("b", { publicKey })), false);
  await cluster.update(undefined, true);
  assert.equal(tunnelOf(a, "b")?.rotateKey, true);
  await cluster.register(withoutWireGuard("b"));
  assert.equal(await rotates(withWireGuard("b", { publicKey })), true, "the old key after a gap is not new");
  assert.equal(await rotates(withWireGuard("b", { publicKey, nextPublicKey: next })), true);
  assert.equal(await rotates(withWireGuard("b", { publicKey: next })), false);
  assert.equal(await rotates(withWireGuard("c")), false, "a node that joins later has a new key");
  assert.equal(tunnelOf(a, "a")?.rotateKey, true);
});

test("during a restore hold, a network that the backup lacks stays encrypted and keeps its tunnel", async (t) => {
  const cluster = await TunnelCluster.open(t);
  const agents = [];
  for (const each of [withWireGuard("a"), withWireGuard("b"), withWireGuard("c")])
    agents.push(await cluster.register(each));
  await beginHold(cluster.store, { nodeId: "a", advertiseAddr: "10.0.0.1:2377", random: seededRandom(1) });
  for (const nodeId of ["a", "b", "c"]) {
    const networks = [NetworkEntry.create({ id: "lost", name: "lost", encrypted: nodeId === "b" })];
    await addTask(cluster.store, `on${nodeId}`, { nodeId, kept: { service: undefined, networks, createdAtMs: 0 } });
  }
  await cluster.settle();
  assert.deepEqual(
    agents.map(({ table }) => table.networks.get("lost")?.encrypted),
    [true, true, true],
  );
  assert.ok(agents[0]?.table.nodes.get("b")?.tunnel);
});

for (const encrypted of [true, false])
  test(`after a restore, the data path is ${encrypted ? "encrypted" : "plain"} as the nodes report it`, async (t) => {
    const cluster = await TunnelCluster.open(t);
    await cluster.register(withWireGuard("a"));
    await beginHold(cluster.store, { nodeId: "m", advertiseAddr: "10.0.0.1:2377", random: seededRandom(1) });
    const a = await cluster.register(withWireGuard("a"));
    const networks = new Map([
      ["i", NetworkEntry.create({ ingress: true, encrypted })],
      ["own", NetworkEntry.create({ encrypted: true })],
    ]);
    const [report] = taskReport([], { networks, nodes: new Map(), services: new Map() });
    assert.deepEqual(networksOf(a), {});
    const request = { sessionId: a.sessionId, updates: [], report };
    await Promise.all([cluster.dispatcher.handlers.updateTaskStatus(request, a.context), cluster.settle()]);
    await cluster.settle();
    assert.deepEqual(networksOf(a), { ingress: [encrypted, encrypted ? 1_390 : 1_450] });
  });
