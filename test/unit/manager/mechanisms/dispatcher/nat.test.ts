// Tests what the managers do for nodes behind NAT. Every session in these tests comes from 10.0.0.5.

import assert from "node:assert/strict";
import { test } from "node:test";
import { natAdvice } from "../../../../../proto/model/network/tunnel-use.ts";
import { beginHold } from "../../../../../manager/features/state-backup/restore-hold.ts";
import { defined } from "../../../../../proto/base/assert.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { DataPath, type NodeDescription } from "../../../../../proto/gen/objects.ts";
import { make } from "../../../../support/clusters/network-control.ts";
import { TunnelCluster } from "../../../../support/clusters/tunnel-cluster.ts";
import { withWireGuard, withoutWireGuard } from "../../../../support/fixtures/tunnel-nodes.ts";

function at(hostname: string, localAddr: string): NodeDescription {
  const description = withWireGuard(hostname);
  return { ...description, tunnel: { ...defined(description.tunnel, "a tunnel"), localAddr, ownAddrs: [localAddr] } };
}

test("the table marks the nodes behind NAT and one relay, which stays when another is designated", async (t) => {
  const cluster = await TunnelCluster.open(t);
  for (const name of ["a", "b"]) await cluster.register(at(name, "10.0.0.5"));
  const { table } = await cluster.register(at("home", "192.168.1.2"));
  await cluster.update({ encryptDataPath: true });
  const relaysAfter = async (id: string, relay: true | undefined): Promise<readonly string[]> => {
    await cluster.store.update((tx) => {
      const node = defined(tx.nodes.get(id), "the node");
      tx.nodes.update({ ...node, spec: { ...node.spec, relay } });
    });
    await cluster.settle();
    return [...table.nodes.values()].filter(({ tunnel }) => tunnel?.relay === true).map((node) => node.id);
  };
  assert.deepEqual(
    ["a", "home"].map((id) => table.nodes.get(id)?.tunnel).map((each) => [each?.behindNat, each?.localAddr]),
    [
      [false, ""],
      [true, "192.168.1.2"],
    ],
  );
  assert.deepEqual(await relaysAfter("b", true), ["b"]);
  assert.deepEqual(await relaysAfter("a", true), ["b"]);
  assert.deepEqual(await relaysAfter("b", undefined), ["a"]);
});

test("a transfer from behind NAT names what it lacks", async (t) => {
  const cluster = await TunnelCluster.open(t);
  const routed = (hostname: string, addr: string): NodeDescription => ({
    ...at(hostname, addr),
    dataPath: { ...DataPath.create(), subnets: [addr.replace(/\d+$/, "0/24")] },
  });
  for (const each of [routed("a", "10.0.0.5"), routed("home", "192.168.1.2"), withoutWireGuard("bare")])
    await cluster.register(each);
  const advice = (from: string, to: string): string | undefined => {
    const view = cluster.store.view();
    return natAdvice(view, { source: defined(view.nodes.get(from), "the node"), target: view.nodes.get(to) });
  };
  assert.equal(advice("a", "home"), undefined);
  assert.match(advice("home", "a") ?? "", /^home is behind NAT.*--encrypt-data-path'$/);
  await make(cluster.control, "secret", { options: { encrypted: "" } });
  await cluster.settle();
  assert.equal(advice("home", "a"), undefined);
  assert.match(advice("home", "bare") ?? "", /^home is behind NAT.*install wireguard-go on bare/);
});

test("a restore replaces the manager at its address, but not the workers behind the same router", async (t) => {
  const cluster = await TunnelCluster.open(t);
  for (const each of [at("old", "10.0.0.5"), at("home", "192.168.1.2")]) await cluster.register(each);
  await cluster.update({ encryptDataPath: true });
  await beginHold(cluster.store, { nodeId: "new", advertiseAddr: "10.0.0.5:2377", random: seededRandom(1) });
  assert.deepEqual(cluster.store.view().clusters.all()[0]?.restore?.replacedNodeIds, ["old"]);
});
