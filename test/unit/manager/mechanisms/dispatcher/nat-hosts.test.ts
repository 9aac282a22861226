// Tests when failed probes count against a host behind NAT. Every session comes from 10.0.0.5, and no probe succeeds.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { PROBE_MS } from "../../../../../manager/mechanisms/dispatcher/liveness/host-watch.ts";
import { NatHosts } from "../../../../../manager/mechanisms/dispatcher/liveness/nat-hosts.ts";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { TunnelCluster } from "../../../../support/clusters/tunnel-cluster.ts";
import { withWireGuard } from "../../../../support/fixtures/tunnel-nodes.ts";

async function open(t: TestContext) {
  const cluster = await TunnelCluster.open(t, { ownNodeId: "leader", probe: () => Promise.resolve("silent") });
  await cluster.register(withWireGuard("leader"));
  await cluster.register(withWireGuard("reachable", { ownAddrs: ["10.0.0.5"] }));
  const { context, sessionId } = await cluster.register(withWireGuard("home", { ownAddrs: ["192.168.1.2"] }));
  await cluster.update({ encryptDataPath: true });
  const beat = () => cluster.dispatcher.handlers.heartbeat({ sessionId }, context);
  await beat();
  return { beat, cluster };
}

/** Lets every node miss its heartbeats, and returns those whose containers may still be running. */
async function awaitedHosts({ clock, store }: TunnelCluster): Promise<readonly string[]> {
  for (let leftMs = 40_000; leftMs > 0; leftMs -= PROBE_MS) await clock.advance(PROBE_MS);
  const nodes = store.view().nodes.all();
  assert.ok(nodes.every(({ status }) => status.state === NodeStatus_State.DOWN));
  return nodes.filter(({ status }) => status.hostAnswers === true).map(({ id }) => id);
}

const CHANGES: Record<string, (cluster: TunnelCluster) => Promise<unknown>> = {
  "the leader's new key": (cluster) => cluster.register(withWireGuard("leader")),
  "a new port": (cluster) => cluster.update({ tunnelPort: 5_000 }),
  "the end of encryption": (cluster) => cluster.update({ encryptDataPath: false }),
};

for (const [what, change] of Object.entries(CHANGES)) {
  test(`a host behind NAT that has missed ${what} does not count as gone`, async (t) => {
    const { cluster } = await open(t);
    await change(cluster);
    assert.deepEqual(await awaitedHosts(cluster), ["home"]);
  });

  test(`a host behind NAT that has seen ${what} counts as gone when probes fail`, async (t) => {
    const { beat, cluster } = await open(t);
    await change(cluster);
    await beat();
    assert.deepEqual(await awaitedHosts(cluster), []);
  });
}

test("a new leader probes through the tunnel only the nodes that have connected to it", async (t) => {
  const { cluster } = await open(t);
  const hosts = new NatHosts(cluster.store, "leader");
  assert.deepEqual([hosts.canProbe("home"), hosts.canProbe("reachable")], [false, true]);
  hosts.beat("home");
  assert.equal(hosts.canProbe("home"), true);
});
