// Tests which routing entries each node gets, and what ListRoutes says that routers serve.

import assert from "node:assert/strict";
import { Readable } from "node:stream";
import { test } from "node:test";
import { RouterLink } from "../../../../../agent/router-link.ts";
import type { RoutingTable } from "../../../../../agent/router/types.ts";
import { checkReport } from "../../../../../manager/mechanisms/routing/check-report.ts";
import { listRoutes } from "../../../../../manager/mechanisms/routing/list.ts";
import { Certificate } from "../../../../../proto/gen/certificates.ts";
import { Meta, NodeStatus_State, UpdateStatus, UpdateStatus_State } from "../../../../../proto/gen/objects.ts";
import { AutoscalePolicy, RouterConfig } from "../../../../../proto/gen/route-specs.ts";
import { type ListRoutesResponse, RouterReport, TrafficSample } from "../../../../../proto/gen/routes.ts";
import { NodeSpec_Availability } from "../../../../../proto/gen/specs.ts";
import { routeTargetsOf } from "../../../../../proto/model/routes/targets.ts";
import { TaskState } from "../../../../../proto/model/task/state.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { addService, webSpec } from "../../../../support/manager/cluster-state.ts";
import { type Follower, RoutingCluster, route } from "../../../../support/clusters/routing-cluster.ts";

const KEY = "the private key";

function counts({ table }: Follower): readonly number[] {
  const { certificate, route: routes, router } = table.routing;
  return [router.size, routes.size, certificate.size];
}

function putCertificate(cluster: RoutingCluster, change: Partial<Certificate> = {}): Promise<void> {
  const base = Certificate.create({ id: "k1", host: "shop.test", chainPem: "chain", keyPem: KEY });
  const certificate = { ...base, ...change, meta: Meta.create() };
  return cluster.write((tx) =>
    tx.certificates.get("k1") === undefined ? tx.certificates.create(certificate) : tx.certificates.update(certificate),
  );
}

/** Returns "host:port" for each route that the task serves. */
function served({ table }: Follower, taskId: string): readonly string[] | undefined {
  const hostOf = (id: string): string => table.routing.route.get(id)?.config?.hosts[0] ?? "unknown";
  return table.endpoints.get(taskId)?.http?.targets.map(({ port, route: id }) => `${hostOf(id)}:${port}`);
}

test("only routers get routes and keys, only while routes exist, and never for the table file", async () => {
  const cluster = await RoutingCluster.open([]);
  const nodes = [await cluster.follow("n1"), await cluster.follow("n2"), await cluster.follow("old")];
  const all = (): string => nodes.map((node) => counts(node).join("")).join(" ");
  await putCertificate(cluster);
  assert.equal(all(), "000 000 000");
  await cluster.setRoutes([route("shop.test")]);
  assert.equal(all(), "111 111 000");
  assert.ok(!Buffer.from(nodes[0]?.table.encode() ?? KEY).includes(KEY));

  const router = RouterConfig.create({ constraints: ["node.labels.edge==yes"] });
  await cluster.write((tx) => {
    for (const each of tx.clusters.all()) tx.clusters.update({ ...each, spec: { ...each.spec, router } });
  });
  assert.equal(all(), "000 000 000");
  await cluster.changeNode("n2", (node) => ({ ...node, spec: { ...node.spec, labels: { edge: "yes" } } }));
  assert.equal(all(), "000 111 000");
  await putCertificate(cluster, { unusedSinceMs: 1 });
  assert.equal(all(), "000 110 000");
  await putCertificate(cluster);
  await cluster.setRoutes([]);
  assert.equal(all(), "000 000 000");
});

test("a task's change sends one entry, whatever the number of routes", async () => {
  const cluster = await RoutingCluster.open(Array.from({ length: 20 }, (_, index) => route(`h${index}.test`)));
  await cluster.addTask("t1");
  const node = await cluster.follow("n2");
  assert.equal(served(node, "t1")?.length, 20);
  node.messages.length = 0;
  await cluster.addTask("t2", { slot: 2 });
  const kinds = node.messages.flatMap(({ changes }) => changes.map(({ item }) => item?.$case));
  assert.deepEqual(
    kinds.filter((kind) => kind !== "service"),
    ["endpoint"],
  );
});

test("a list of several pages has every route once, and the routers and their settings", async () => {
  const cluster = await RoutingCluster.open(Array.from({ length: 250 }, (_, index) => route(`h${index}.test`)));
  const pages = [...listRoutes(cluster, { serviceIds: [] })];
  const { config, routers, routes } = await collectPages(Readable.from(pages) as AsyncIterable<ListRoutesResponse>);
  assert.deepEqual([pages.length, routes.length, routers.length, config?.httpPort], [2, 250, 2, 80]);
});

test("an old task serves a route at its own port, also after a rename", async () => {
  const cluster = await RoutingCluster.open([route("a.test"), route("b.test", { port: 81 })]);
  await cluster.addTask("t1");
  const node = await cluster.follow("n1");
  await cluster.setRoutes([route("a.test", { port: 81 }), route("c.test")]);
  assert.deepEqual(served(node, "t1"), ["a.test:81", "c.test:80"]);
  await cluster.setRoutes([
    route("c.test", { port: 90 }),
    route("d.test", { port: 81 }),
    route("e.test", { port: 91 }),
  ]);
  assert.deepEqual(served(node, "t1"), ["c.test:80", "d.test:81"]);
  assert.deepEqual(
    cluster.list().routes.map(({ servingTasks }) => servingTasks),
    [1, 1, 0],
  );
});

test("a removed service's routes go at once, and its routers stay until its tasks have ended", async () => {
  const cluster = await RoutingCluster.open();
  await cluster.addTask("t1");
  const node = await cluster.follow("n1");
  await cluster.changeService((service) => ({ ...service, pendingDelete: true }));
  assert.deepEqual([counts(node), served(node, "t1"), cluster.list().routes], [[1, 0, 0], [], []]);
  await cluster.write((tx) => {
    for (const task of tx.tasks.all())
      tx.tasks.update({ ...task, status: { ...task.status, state: TaskState.SHUTDOWN } });
  });
  assert.deepEqual(counts(node), [0, 0, 0]);
});

test("requests are held during an update, but not once it is paused or complete", async () => {
  const cluster = await RoutingCluster.open();
  const node = await cluster.follow("n1");
  const { COMPLETED, PAUSED, ROLLBACK_STARTED, UPDATING } = UpdateStatus_State;
  const held: boolean[] = [];
  for (const state of [UPDATING, PAUSED, ROLLBACK_STARTED, COMPLETED]) {
    await cluster.changeService((service) => ({ ...service, updateStatus: UpdateStatus.create({ state }) }));
    held.push(...node.table.routing.route.values().map(({ holdsRequests }) => holdsRequests));
  }
  assert.deepEqual(held, [true, false, true, false]);
});

test("entries say when requests are held and when a router is draining", async () => {
  const cluster = await RoutingCluster.open();
  const node = await cluster.follow("n1");
  const flags = (): readonly unknown[] => [
    ...node.table.routing.route.values().map(({ holdsRequests }) => holdsRequests),
    node.table.routing.router.get("router")?.draining,
    cluster.list().routers[0]?.draining,
  ];
  await node.report();
  assert.deepEqual(flags(), [false, false, false]);
  const autoscale = AutoscalePolicy.create({ min: 0, max: 2 });
  await cluster.changeService((service) => ({ ...service, spec: { ...service.spec, autoscale } }));
  await cluster.changeNode("n1", (each) => ({
    ...each,
    spec: { ...each.spec, availability: NodeSpec_Availability.DRAIN },
  }));
  assert.deepEqual(flags(), [true, true, false]);
  await node.report();
  assert.deepEqual(flags(), [true, true, true]);
});

test("a router's error about one route is listed with that route alone, until the next report", async () => {
  const cluster = await RoutingCluster.open([route("a.test"), route("b.test")]);
  const failures = (): unknown => cluster.list().routes.map((each) => each.failures);
  const n1 = await cluster.follow("n1");
  await n1.report({ routeErrors: [{ routeId: cluster.list().routes[1]?.id ?? "", message: "bad key" }] });
  assert.deepEqual(failures(), [[], [{ nodeId: "n1", message: "bad key" }]]);
  assert.equal(cluster.list().routers[0]?.error, "");
  await n1.report();
  assert.deepEqual(failures(), [[], []]);
});

test("a router is pending from the write until it reports, and again with a new leader or stream", async () => {
  const cluster = await RoutingCluster.open();
  const pending = (): string | undefined => cluster.list().routes[0]?.pendingNodeIds.join();
  const [n1, n2] = [await cluster.follow("n1"), await cluster.follow("n2")];
  assert.equal(pending(), "n1,n2");
  await Promise.all([n1.report(), n2.report()]);
  assert.equal(pending(), "");

  const before = n1.table.sequence;
  const afterWrite: (string | undefined)[] = [];
  const unsubscribe = cluster.store.subscribe(() => afterWrite.push(pending()));
  await putCertificate(cluster);
  unsubscribe();
  assert.deepEqual(afterWrite, ["n1,n2"]);
  const late = cluster.routers.untilCertificateServed("k1", cluster.signal);
  await Promise.all([n1.report({ appliedSequence: before, error: "port 80 is in use" }), n2.report()]);
  assert.deepEqual([pending(), cluster.list().routers[0]?.error], ["n1", "port 80 is in use"]);
  await cluster.clock.advance(15_000);
  assert.deepEqual(await late, ["n1"]);

  await n2.disconnect();
  const again = await cluster.follow("n2");
  await again.report({ appliedSequence: n2.table.sequence });
  assert.equal(pending(), "n1,n2");
  await Promise.all([n1.report(), again.report()]);
  assert.equal(pending(), "");
  cluster.newLeader();
  assert.equal(pending(), "n1,n2");
  await cluster.changeNode("n2", (node) => ({ ...node, status: { ...node.status, state: NodeStatus_State.DOWN } }));
  assert.deepEqual([pending(), cluster.routers.routerIds()], ["n1", ["n1"]]);
});

test("listeners get only routers' reports, without what concerns unknown objects", async () => {
  const cluster = await RoutingCluster.open();
  await cluster.addTask("t1");
  await addService(cluster.store, "s2", { spec: { ...webSpec(), name: "other" } });
  const heard: string[] = [];
  cluster.routers.subscribe((nodeId) => heard.push(nodeId));
  for (const id of ["old", "n1"]) await (await cluster.follow(id)).report();
  assert.deepEqual(heard, ["n1"]);

  const check = (change: Partial<RouterReport>): RouterReport =>
    checkReport({ ...RouterReport.create(), ...change }, cluster.store.view());
  const traffic = ["s1 t1", "s1 ", "s2 t1", "gone t1", "s1 ../x"]
    .map((text) => text.split(" "))
    .map(([serviceId = "", taskId = ""]) => TrafficSample.create({ serviceId, taskId }));
  assert.deepEqual(check({ traffic }).traffic, traffic.slice(0, 2));
  assert.deepEqual(check({ waitingServiceIds: ["s1", "gone", "s1"] }).waitingServiceIds, ["s1"]);
  assert.equal(check({ error: `a\n${"b".repeat(5_000)}` }).error, `a ${"b".repeat(998)}`);
  assert.throws(() => check({ drainingTaskIds: Array.from({ length: 50_001 }, () => "t1") }), /more than 50000/);
  const routeErrors = Array.from({ length: 101 }, () => ({ routeId: "r", message: "a\nb" }));
  assert.equal(check({ routeErrors: routeErrors.slice(1) }).routeErrors[0]?.message, "a b");
  assert.throws(() => check({ routeErrors }), /more than 100 route errors/);
  const latencyCounts = Array.from({ length: 12 }, () => 1);
  assert.throws(() => check({ traffic: [{ ...TrafficSample.create(), latencyCounts }] }), /latency buckets/);
});

test("after a restore, a router keeps the route and certificate of a kept task until it ends", async () => {
  const tables: RoutingTable[] = [];
  const done = (): Promise<void> => Promise.resolve();
  const link = new RouterLink(() => ({
    update: (table) => tables.push(table),
    checkHealth: done,
    drain: done,
    stop: done,
  }));
  const state = (): readonly unknown[] => [
    ...(tables.at(-1)?.routes.values() ?? []).map(({ config, serviceId }) => `${serviceId} ${config?.hosts.join()}`),
    tables.at(-1)?.certificates.size,
  ];
  const lost = await RoutingCluster.open([route("old.test")]);
  const spec = { ...webSpec(), name: "late", routes: { routes: [route("shop.test")] } };
  await addService(lost.store, "s2", { spec });
  await putCertificate(lost);
  link.take((await lost.follow("n1")).table);

  const restored = await RoutingCluster.open([route("old.test"), route("shop.test")]);
  const kept = { service: undefined, networks: [], createdAtMs: 0 };
  await restored.addTask("t1", { serviceId: "s2", routeTargets: routeTargetsOf(spec), kept });
  const node = await restored.follow("n1");
  link.take(node.table);
  assert.deepEqual(state(), ["s1 old.test", "s2 shop.test", 1]);
  await restored.write((tx) => tx.tasks.remove("t1"));
  link.take(node.table);
  assert.deepEqual(state(), ["s1 old.test", "s1 shop.test", 0]);
});
