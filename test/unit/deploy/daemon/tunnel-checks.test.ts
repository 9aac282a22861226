// Tests a joining host's check of the tunnel's port, and what a join leaves if it is cancelled there.

import assert from "node:assert/strict";
import { Socket } from "node:dgram";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { test } from "node:test";
import { JoinKey, NodeIdentity } from "../../../../agent/index.ts";
import { TunnelDevice } from "../../../../agent/network/tunnel/device.ts";
import { WireguardTunnel } from "../../../../agent/network/tunnel/tunnel.ts";
import { enterCluster } from "../../../../deploy/daemon/membership/join-cluster.ts";
import { checkJoin } from "../../../../deploy/daemon/membership/tunnel-checks.ts";
import { aborted } from "../../../../proto/base/abort.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { Node, NodeStatus } from "../../../../proto/gen/objects.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { normalizeNode } from "../../../../proto/model/objects.ts";
import { makeClusterCa, serveCa } from "../../../support/manager/cluster-ca.ts";

test("the check follows a new leader, and names the one that it cannot reach", async (t) => {
  let sentTo: unknown;
  t.mock.method(Socket.prototype, "send", (...args: unknown[]) => void (sentTo = args[2]));
  const join = (isOpen: boolean): Promise<void> => {
    const probeTunnel = ({ nonce }: { readonly nonce: number }) => {
      const leaderAddr = nonce === 0 ? "127.0.0.2" : "127.0.0.3";
      const received = isOpen && sentTo === leaderAddr;
      return Promise.resolve({ port: 24_797, hostAddr: "127.0.0.9", leaderAddr, received });
    };
    const host = {
      clock: systemClock,
      random: seededRandom(1),
      addresses: { advertiseAddr: "127.0.0.1:2377", dataPathAddr: "" },
      components: { clusterNetworks: { tryTunnel: () => Promise.resolve() } },
    };
    return checkJoin(host as never, { client: { probeTunnel } } as never, t.signal);
  };
  await join(true);
  await assert.rejects(join(false), /blocked from this host to the manager at 127\.0\.0\.3:/);
});

for (const step of ["the device is created", "the leader watches", "the host listens"])
  test(`a join that is cancelled while ${step} leaves no device, socket or node`, async (t) => {
    using dir = mkdtempDisposableSync(`${tmpdir()}/tsswarm-join-`);
    const [stop, cancelled] = [new AbortController(), new SwarmError("Cancelled", "interrupted")];
    const cancel = async (signal: AbortSignal): Promise<never> => {
      stop.abort(cancelled);
      await aborted(signal);
      throw cancelled;
    };
    const left = new Set<unknown>();
    t.mock.method(TunnelDevice.prototype, "follow", async (_plan: unknown, signal: AbortSignal) => {
      left.add("device").add("namespace");
      return step === "the device is created" ? await cancel(signal) : [];
    });
    t.mock.method(TunnelDevice.prototype, "remove", (signal: AbortSignal) =>
      Promise.resolve(signal.aborted || left.delete("device")),
    );
    t.mock.method(TunnelDevice.prototype, "removeNamespace", () => Promise.try(() => void left.delete("namespace")));
    const sends = t.mock.method(Socket.prototype, "send", () => undefined);
    const binds = t.mock.method(Socket.prototype, "bind", function bind(this: Socket) {
      queueMicrotask(() => this.emit("listening"));
      return this;
    });
    const closes = t.mock.method(Socket.prototype, "close");

    const ca = await makeClusterCa({ seed: 1 });
    await ca.store.update((tx) => {
      const status = NodeStatus.create({ addr: "127.0.0.2" });
      tx.nodes.create(normalizeNode(Node.create({ id: "leader", status })));
      for (const each of tx.clusters.all())
        tx.clusters.update({ ...each, spec: { ...each.spec, encryptDataPath: true } });
    });
    const server = await serveCa(ca, systemClock, {
      leaderId: "leader",
      exchangeNonce: (_probe, signal) => (step === "the leader watches" ? cancel(signal) : Promise.resolve(true)),
    });
    t.after(() => server.close());
    const clock = {
      monotonicMs: () => 0,
      after: systemClock.after.bind(systemClock),
      sleep: (_ms: number, signal: AbortSignal) => cancel(signal),
    };
    const [random, logger] = [seededRandom(2), silentLogger];
    const tunnel = new WireguardTunnel({ worker: {} as never, runDir: dir.path, clock: systemClock, logger });
    const addresses = { advertiseAddr: "127.0.0.1:2377", listenAddr: "127.0.0.1:2377", dataPathAddr: "" };
    const host = {
      clock,
      random,
      addresses,
      components: { clusterNetworks: { tryTunnel: tunnel.tryOut.bind(tunnel) } },
    };
    const identityOptions = { dir: dir.path, clock: systemClock, random, logger };
    const join = {
      remotes: [server.address],
      token: ca.workerToken,
      availability: NodeSpec_Availability.ACTIVE,
      identityOptions,
      joinKey: new JoinKey(),
    };
    await assert.rejects(enterCluster(host as never, join, stop.signal), cancelled);

    const sockets = new Set([...binds.mock.calls, ...sends.mock.calls].map((call) => call.this));
    assert.equal(sockets.size, step === "the device is created" ? 0 : 2);
    for (const socket of sockets) left.add(socket);
    for (const call of closes.mock.calls) left.delete(call.this);
    assert.equal(left.size, 0);
    assert.deepEqual(
      ca.store
        .view()
        .nodes.all()
        .map(({ id }) => id),
      ["leader"],
    );
    assert.equal(await NodeIdentity.load(identityOptions), undefined);
  });
