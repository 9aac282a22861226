// Tests the tasks of routed services: their addresses and nodes, and which changes to routes replace them.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type RouteConfig, RouteConfig_Protocol } from "../../../../../proto/gen/route-specs.ts";
import { EndpointSpec_Mode } from "../../../../../proto/gen/specs.ts";
import { isPaused } from "../../../../../proto/model/service/update-plan.ts";
import { route } from "../../../../support/clusters/routing-cluster.ts";
import { type Change, UpdateCluster, replicas } from "../../../../support/clusters/update-cluster.ts";

function routed(...routes: readonly RouteConfig[]): Change {
  return (spec) => ({ ...spec, routes: { routes } });
}

function ports({ fake, web }: UpdateCluster): string {
  const tasks = fake.running(web.id);
  return tasks
    .map((task) => task.routeTargets?.targets.map(({ port }) => port).join() ?? "none")
    .sort()
    .join(" ");
}

test("a routed task gets an ingress address without a port", async () => {
  const cluster = new UpdateCluster();
  const dnsrr: Change = (spec) => ({ ...spec, endpoint: { ...spec.endpoint, mode: EndpointSpec_Mode.DNSRR } });
  await cluster.create(routed(route("a.test")), dnsrr);
  const { networks } = cluster.fake.view;
  const tasks = cluster.fake.running(cluster.web.id).map((task) => ({
    networks: task.networks.map(({ networkId }) => networks.get(networkId)?.spec.name),
    ports: task.ports,
  }));
  assert.deepEqual(
    tasks,
    Array.from({ length: 3 }, () => ({ networks: ["ingress"], ports: [] })),
  );
});

test("only a change to the set of ports and protocols replaces tasks", async () => {
  const cluster = new UpdateCluster();
  await cluster.create();
  const replaced = async (...routes: readonly RouteConfig[]): Promise<number> => {
    const before = cluster.ids();
    await cluster.update([routed(...routes)]);
    cluster.pass(120);
    return cluster.ids().filter((id) => !before.includes(id)).length;
  };
  assert.equal(await replaced(route("a.test")), 3);
  assert.equal(await replaced(route("b.test", { sticky: true }), route("c.test", { path: "/api" })), 0);
  assert.equal(await replaced(route("b.test", { protocol: RouteConfig_Protocol.H2C })), 3);
  assert.equal(await replaced(), 3);
  assert.equal(ports(cluster), "none none none");
});

test("a held update keeps the old port for added slots and for its rollback, also after a change of hosts", async () => {
  const cluster = new UpdateCluster();
  await cluster.create(routed(route("a.test")));
  await cluster.update([routed(route("a.test", { port: 81 }))], { canary: 1 });
  cluster.pass(120);
  await cluster.update([replicas(4), routed(route("b.test", { port: 81 }))]);
  cluster.pass(120);
  assert.equal(ports(cluster), "80 80 80 81");
  assert.ok(isPaused(cluster.web.updateStatus));
  assert.deepEqual(
    cluster.web.previousSpec?.routes?.routes.map(({ port }) => port),
    [80],
  );
});
