// The rules for the data path port on a kernel without the netfilter egress hook, where the mesh is never built.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { NetworkTable } from "../../../../agent/network/component.ts";
import { vxlanRules } from "../../../../agent/network/mesh/host-rules.ts";
import { Mesh } from "../../../../agent/network/mesh/mesh.ts";
import { type NetworkJob, NetworkWorker } from "../../../../native/index.ts";
import { encodeMessage } from "../../../../native/network/netlink-bytes.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { ipBytes } from "../../../../proto/base/ip.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { NetworkEntry, NodeEntry } from "../../../../proto/gen/networks.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

/** Records the last request instead of sending it. */
class OldKernel extends NetworkWorker {
  last: Buffer = Buffer.alloc(0);

  override run(jobs: readonly NetworkJob[]): ReturnType<NetworkWorker["run"]> {
    this.last = Buffer.concat(jobs.flatMap(({ messages }) => messages.map((message) => encodeMessage(message, 1))));
    if (!this.last.includes("tsswarm-probe")) return Promise.resolve([]);
    return Promise.reject(new SwarmError("Internal", "no hook", { details: { errno: "EOPNOTSUPP" } }));
  }

  override act(): Promise<readonly string[]> {
    return Promise.resolve([]);
  }
}

function tableOf(count: number): NetworkTable {
  const ingress = NetworkEntry.create({ id: "ingress", vni: 4_096, subnets: ["10.57.0.0/18"], ingress: true });
  const nodes = Array.from({ length: count }, (_, at) =>
    NodeEntry.create({ id: `n${at}`, dataPathAddr: `192.0.2.1${at}`, ingressAddresses: [`10.57.0.1${at}/18`] }),
  );
  return {
    networks: new Map([[ingress.id, ingress]]),
    nodes: new Map(nodes.map((node) => [node.id, node])),
    services: new Map(),
    endpoints: new Map(),
  };
}

test("a node without the mesh filters the data path port, and follows its peers", async () => {
  const worker = new OldKernel();
  const { signal } = new AbortController();
  const dataPath = { addr: "192.0.2.10", port: 4_789, mtu: 1_500 };
  const options = { worker, dataPath, dir: "/nonexistent", nodeId: "n0", ownPorts: [] };
  const mesh = new Mesh({ ...options, clock: new ManualClock(), logger: silentLogger });
  const rules = vxlanRules({ bridge: "tsswarm0", dataPathAddr: dataPath.addr, dataPathPort: dataPath.port });
  const peers = (): boolean[] => ["192.0.2.11", "192.0.2.12"].map((peer) => worker.last.includes(ipBytes(peer)));

  await mesh.start(tableOf(2), signal);
  for (const { comment } of rules) assert.ok(worker.last.includes(comment), comment);
  assert.deepEqual(peers(), [true, false]);

  const changes = { nodes: new Set(["n2"]), networks: new Set([]), services: new Set([]), endpoints: new Set([]) };
  await mesh.apply(tableOf(3), changes, signal);
  assert.deepEqual(peers(), [true, true]);
});
