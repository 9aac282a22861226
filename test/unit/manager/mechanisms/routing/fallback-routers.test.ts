// Tests which routers stay healthy when the overlay network fails.

import assert from "node:assert/strict";
import { test } from "node:test";
import { FallbackRouters } from "../../../../../manager/mechanisms/routing/fallback-routers.ts";
import { NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { addService, webSpec } from "../../../../support/manager/cluster-state.ts";
import { RoutingCluster, route } from "../../../../support/clusters/routing-cluster.ts";

test("once every router is isolated, those that run the most routed services stay healthy", async () => {
  const cluster = await RoutingCluster.open();
  const { clock, feed, store } = cluster;
  const isolated = new Set(["n1", "n2"]);
  const fallback = new FallbackRouters({
    clock,
    view: () => store.view(),
    liveRouters: () => feed.routers.live(),
    isIsolated: (id) => isolated.has(id),
  });
  const chosen = async (): Promise<string> => {
    await clock.advance(1_000);
    return ["n1", "n2"].filter((id) => fallback.has(id)).join();
  };
  const run = (slot: number, task: Record<"nodeId" | "serviceId", string>): Promise<void> =>
    cluster.addTask(`t${slot}`, { ...task, slot, state: TaskState.RUNNING });
  await addService(store, "s2", { spec: { ...webSpec(), name: "blog", routes: { routes: [route("blog.test")] } } });
  await addService(store, "s3", { spec: { ...webSpec(), name: "db" } });
  await run(1, { nodeId: "n1", serviceId: "s3" });
  assert.equal(await chosen(), "");
  await run(2, { nodeId: "n1", serviceId: "s1" });
  await run(3, { nodeId: "n1", serviceId: "s1" });
  await run(4, { nodeId: "n2", serviceId: "s2" });
  assert.equal(await chosen(), "n1,n2");
  await run(5, { nodeId: "n2", serviceId: "s1" });
  assert.equal(await chosen(), "n2");
  isolated.delete("n1");
  assert.equal(await chosen(), "");
  await cluster.changeNode("n1", (node) => ({
    ...node,
    spec: { ...node.spec, availability: NodeSpec_Availability.DRAIN },
  }));
  assert.equal(await chosen(), "n2");
});
