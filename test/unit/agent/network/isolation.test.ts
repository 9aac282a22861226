// A node whose kernel rejects the isolation rules starts no task, and keeps serving the ones that it has.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { DefaultBridge } from "../../../../agent/network/bridge/default-bridge.ts";
import { ClusterNetworks } from "../../../../agent/network/cluster-networks.ts";
import type { NetworkComponent } from "../../../../agent/network/component.ts";
import { Isolation } from "../../../../agent/network/isolation/isolation.ts";
import { type NetworkJob, NetworkWorker } from "../../../../native/index.ts";
import { encodeMessage } from "../../../../native/network/netlink-bytes.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { NetworkTableChange_Action, NetworkTableMessage } from "../../../../proto/gen/networks.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";

const { signal } = new AbortController();
const APP = [{ networkId: "app", addresses: ["10.58.0.2/20"], aliases: [] }];

/** Lists nothing, and rejects every nftables transaction. */
class Kernel extends NetworkWorker {
  override run(jobs: readonly NetworkJob[]): ReturnType<NetworkWorker["run"]> {
    if (jobs.every(({ messages }) => messages.length === 1)) return Promise.resolve([]);
    return Promise.reject(new SwarmError("Internal", "unsupported", { details: { errno: "EOPNOTSUPP" } }));
  }
}

function request(networks: typeof APP) {
  return { containerId: "t1", pid: 1, network: { taskId: "t1", networks, ports: [], dnsServers: [] } };
}

async function openNode(t: TestContext) {
  const [worker, clock, calls] = [new Kernel(), new ManualClock(), new Array<string>()];
  const done = (): Promise<void> => Promise.resolve();
  const noting = (call: string) => (): Promise<never[]> => Promise.resolve(calls.push(call)).then(() => []);
  const bridge = { worker, start: done, stop: done, attach: noting("bridge") } as unknown as DefaultBridge;
  const overlay: NetworkComponent = {
    name: "overlay",
    start: done,
    detach: done,
    apply: done,
    stop: done,
    repair: noting("repair"),
    attach: () => noting("overlay")().then(done),
  };
  const isolation = new Isolation({ worker, nodeId: "n1", bridgeSubnets: { v4: "10.57.240.0/20", v6: undefined } });
  const components = () => [isolation, overlay];
  const node = new ClusterNetworks({
    dir: "/nonexistent",
    runDir: "/nonexistent",
    bridge,
    components,
    clock,
    logger: silentLogger,
  });
  t.after(() => node.stop({ remove: false }, signal));
  await node.start(signal);
  await node.join({ nodeId: "n1", listenAddr: "", advertised: "192.0.2.1", dataPathAddr: "" }, signal);
  const action = NetworkTableChange_Action.UPDATE;
  const table = NetworkTableMessage.fromPartial({
    complete: true,
    changes: [
      { action, item: { $case: "node", value: { id: "n1", dataPathAddr: "192.0.2.1", networkIsolation: true } } },
      { action, item: { $case: "network", value: { id: "app", driver: "overlay", subnets: ["10.58.0.0/20"] } } },
    ],
  });
  await node.take(table, signal);
  return { calls, clock, node };
}

test("a new task is rejected, whether or not it has networks", async (t) => {
  const { calls, node } = await openNode(t);
  for (const networks of [APP, []])
    await assert.rejects(node.attach(request(networks), signal), /CONFIG_NF_TABLES_BRIDGE/);
  assert.deepEqual(calls, []);
});

test("running tasks are adopted, and the other components are repaired", async (t) => {
  const { calls, clock, node } = await openNode(t);
  await node.resume(request(APP), signal);
  await clock.advance(10_000);
  assert.deepEqual(calls, ["overlay", "repair"]);
});

test("the rules stay while the components are replaced for a new data path address", async () => {
  const sent: Buffer[] = [];
  const worker = new Kernel();
  worker.run = (jobs) => {
    sent.push(...jobs.flatMap(({ messages }) => messages.map((message) => encodeMessage(message, 1))));
    return Promise.resolve([]);
  };
  const isolation = new Isolation({ worker, nodeId: "n1", bridgeSubnets: { v4: "10.57.240.0/20", v6: undefined } });
  await isolation.stop({ remove: true, isReplaced: true }, signal);
  assert.equal(sent.length, 0);
  await isolation.stop({ remove: true }, signal);
  assert.ok(sent.some((message) => message.includes("tsswarm-isolation")));
});
