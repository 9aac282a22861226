// Tests what the leader stores about a manager that claims to be locked.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { ManagerStatus, NodeDescription, NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { nodeDown } from "../../../../../proto/model/monitoring/conditions.ts";
import { TunnelCluster } from "../../../../support/clusters/tunnel-cluster.ts";

async function open(t: TestContext) {
  const port = { isLocked: true };
  const probeLock = (addr: string) => Promise.resolve(addr === "m2:2377" && port.isLocked);
  const cluster = await TunnelCluster.open(t, { ownNodeId: "m1", probe: () => Promise.resolve("answered"), probeLock });
  const register = () => cluster.register(NodeDescription.create({ hostname: "m2" }));
  const { context } = await register();
  const node = () => cluster.store.view().nodes.get("m2") ?? assert.fail();
  await cluster.store.update((tx) =>
    tx.nodes.update({ ...node(), managerStatus: ManagerStatus.create({ addr: "m2:2377" }) }),
  );
  const after = async (seconds: number) => {
    for (let count = 0; count < seconds; count++) await cluster.clock.advance(1_000);
    return node();
  };
  return { after, leave: () => cluster.dispatcher.handlers.leave({}, context), port, register };
}

test("a lock changes only the reason why a manager is down, and its alert", async (t) => {
  const { after, port, register } = await open(t);
  assert.equal((await after(5)).status.state, NodeStatus_State.READY);
  const locked = await after(20);
  assert.deepEqual([locked.status.state, locked.status.locked], [NodeStatus_State.DOWN, true]);
  assert.match(JSON.stringify(nodeDown(locked)), /swarm unlock.*"occurrence":"locked"/);
  port.isLocked = false;
  assert.equal((await after(10)).meta.version, locked.meta.version);
  assert.deepEqual((await after(25)).status, { ...locked.status, locked: undefined, message: "heartbeat failure" });
  port.isLocked = true;
  assert.deepEqual((await after(4)).status, locked.status);
  await register();
  assert.equal((await after(4)).status.locked, undefined);
});

test("a node that went down while it was leaving has left, whatever its port claims", async (t) => {
  const { after, leave } = await open(t);
  await after(25);
  const [, node] = await Promise.all([leave(), after(5)]);
  assert.deepEqual([nodeDown(node), node.status.locked, node.status.hostAnswers], ["well", undefined, undefined]);
});
