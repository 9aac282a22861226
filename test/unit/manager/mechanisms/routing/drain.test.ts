// Tests how long the start and the stop of a routed task wait for routers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { type Follower, RoutingCluster, route } from "../../../../support/clusters/routing-cluster.ts";

interface Scene {
  readonly cluster: RoutingCluster;
  readonly n1: Follower;
  readonly n2: Follower;
  /** Starts a withdrawal. The function returns its late nodes, or "waiting". */
  readonly withdraw: (taskId: string, waitedMs?: number) => Promise<() => string>;
}

function outcome(wait: Promise<readonly string[]>): () => string {
  let result = "waiting";
  void wait.then((late) => (result = late.join()));
  return () => result;
}

async function scene(drainTimeoutMs = 60_000): Promise<Scene> {
  const cluster = await RoutingCluster.open([route("shop.test", { drainTimeoutMs })]);
  for (const slot of [1, 2, 3]) await cluster.addTask(`t${slot}`, { slot });
  const [n1, n2] = [await cluster.follow("n1"), await cluster.follow("n2")];
  await Promise.all([n1.report(), n2.report()]);
  const withdraw: Scene["withdraw"] = async (taskId, waitedMs) => {
    const result = outcome(cluster.feed.withdraw(taskId, cluster.signal, waitedMs));
    await cluster.settle();
    return result;
  };
  return { cluster, n1, n2, withdraw };
}

test("a stop waits until every router serves the withdrawal and has no request open", async () => {
  const { n1, n2, withdraw } = await scene();
  const before = n2.table.sequence;
  const late = await withdraw("t1");
  await Promise.all([n1.report(), n2.report({ appliedSequence: before })]);
  assert.equal(late(), "waiting");
  await n2.report({ drainingTaskIds: ["t1"] });
  assert.equal(late(), "waiting");
  await n2.report({ drainingTaskIds: ["t2"] });
  assert.equal(late(), "");
});

test("an open request delays a stop for the drain timeout, less what an earlier leader waited", async () => {
  const { cluster, n1, n2, withdraw } = await scene();
  const lates = [await withdraw("t1"), await withdraw("t2", 40_000)];
  const seen: string[] = [];
  for (let step = 0; step < 4; step++) {
    await Promise.all([n1.report(), n2.report({ drainingTaskIds: ["t1", "t2"] })]);
    await cluster.clock.advance(19_000);
    seen.push(lates.map((late) => late()).join(" "));
  }
  assert.deepEqual(seen, ["waiting waiting", "waiting n2", "waiting n2", "n2 n2"]);
});

test("a stop waits for a router whose daemon restarts, and for routers that a new leader has not heard from", async () => {
  const { cluster, n1, n2, withdraw } = await scene();
  await n2.disconnect();
  let late = await withdraw("t1");
  await n1.report();
  await cluster.clock.advance(20_000);
  const again = await cluster.follow("n2");
  assert.equal(late(), "waiting");
  await again.report();
  assert.equal(late(), "");

  cluster.newLeader();
  late = await withdraw("t2");
  await (await cluster.follow("n1")).report();
  await cluster.clock.advance(20_000);
  assert.equal(late(), "waiting");
  await cluster.changeNode("n2", (node) => ({ ...node, status: { ...node.status, state: NodeStatus_State.DOWN } }));
  assert.equal(late(), "");
});

test("a stuck router delays one stop, and is awaited again after it makes progress", async () => {
  const { cluster, n1, n2, withdraw } = await scene();
  const stuckAt = { appliedSequence: n2.table.sequence };
  let late = await withdraw("t1");
  await Promise.all([n1.report(), n2.report(stuckAt)]);
  await cluster.clock.advance(30_000);
  assert.equal(late(), "n2");
  late = await withdraw("t2");
  await Promise.all([n1.report(), n2.report(stuckAt)]);
  assert.equal(late(), "n2");
  await n2.report();
  late = await withdraw("t3");
  await n1.report();
  assert.equal(late(), "waiting");
});

test("a start waits briefly until the routers serve the task", async () => {
  const { cluster, n1, n2 } = await scene();
  const start = async (id: string): Promise<() => string> => {
    await cluster.addTask(id, { slot: Number(id.slice(1)), state: TaskState.STARTING });
    const result = outcome(cluster.feed.announce([id], cluster.signal).then(() => []));
    await cluster.settle();
    await n1.report();
    return result;
  };
  const first = await start("t4");
  assert.equal(first(), "waiting");
  await n2.report();
  assert.equal(first(), "");
  const second = await start("t5");
  await cluster.clock.advance(3_000);
  assert.deepEqual([second(), (await start("t6"))()], ["", ""]);
});
