// Tests the dashboard's rows of routes, the problems that it finds in them, and what it shows without the routers' state.

import assert from "node:assert/strict";
import { test } from "node:test";
import { type Routing, routingOf } from "../../../../deploy/client/queries/routes.ts";
import type { Problem } from "../../../../deploy/client/queries/status/problem.ts";
import { problemsOf } from "../../../../deploy/client/queries/status/problems.ts";
import { MutableSnapshot } from "../../../../deploy/client/queries/snapshot.ts";
import type { ViewContext } from "../../../../deploy/dashboard/server/handlers.ts";
import { fileRows } from "../../../../deploy/dashboard/server/views/resources/files.ts";
import { ROUTE_VIEWS } from "../../../../deploy/dashboard/server/views/routes.ts";
import { currentRoutes } from "../../../../deploy/dashboard/server/views/routes/rows.ts";
import { StoreChange } from "../../../../proto/gen/control.ts";
import { Service } from "../../../../proto/gen/objects.ts";
import { ListRoutesResponse, RouteStatus, CertificateStatus_State as State } from "../../../../proto/gen/routes.ts";

function routing(page: Parameters<typeof ListRoutesResponse.create>[0]): Routing {
  return routingOf([ListRoutesResponse.create(page)]);
}

function routeProblems(found: Routing): readonly Problem[] {
  return problemsOf({ routing: found, snapshot: new MutableSnapshot(), nowMs: 0 });
}

function route(host: string, state: State, { message = "", path = "" } = {}): RouteStatus {
  const config = { hosts: [host], path, port: 80 };
  return RouteStatus.create({
    serviceId: "s1",
    serviceName: "web",
    servingTasks: 1,
    config,
    certificates: [{ host, state, message }],
  });
}

/** The cluster has one service, with a route for each of `hosts`. */
function context(
  hosts: readonly string[],
  listRoutes: () => readonly ListRoutesResponse[],
  isPast = false,
): ViewContext {
  const snapshot = new MutableSnapshot();
  const routes = { routes: hosts.map((host) => ({ hosts: [host], port: 80 })) };
  const value = Service.create({ id: "s1", spec: { name: "web", routes } });
  snapshot.apply({ ...StoreChange.create(), object: { $case: "service", value } });
  return { snapshot, isPast, control: { listRoutes } } as unknown as ViewContext;
}

test("a secret that only a route names is in use", () => {
  const snapshot = new MutableSnapshot();
  const routes = { routes: [{ hosts: ["a.test"], certSecret: "TLS", keySecret: "TLS" }] };
  snapshot.apply(
    StoreChange.create({ object: { $case: "service", value: { id: "s", spec: { name: "web", routes } } } }),
  );
  for (const $case of ["secret", "config"] as const)
    snapshot.apply(StoreChange.create({ object: { $case, value: { id: $case, current: 2, spec: { name: "tls" } } } }));
  assert.deepEqual(Object.fromEntries(fileRows(snapshot).map(({ kind, uses }) => [kind, uses])), {
    secret: [{ service: "web", target: "a.test", version: 2, isOutdated: false }],
    config: [],
  });
});

test("a link has the scheme and port that the host is served on, and only a plain host name gets one", () => {
  const urls = (httpsPort: number, ...routes: RouteStatus[]): string[] =>
    currentRoutes(routing({ routes, config: { httpsPort } })).routes.map(({ url }) => url);
  const [valid, pending] = [route("a.test", State.VALID, { path: "/api" }), route("b.test", State.PENDING)];
  assert.deepEqual(urls(0, valid, pending), ["https://a.test/api", "http://b.test"]);
  assert.deepEqual(urls(8443, valid), ["https://a.test:8443/api"]);
  for (const host of ["*.a.test", "a.test@b.test", "javascript:alert(1)//"])
    assert.deepEqual(urls(0, route(host, State.VALID)), [""]);
  assert.deepEqual(urls(0, route("a.test", State.VALID, { path: "@b.test" })), [""]);
});

test("a route's status says how many routers serve it", () => {
  const status = (change: Partial<RouteStatus>, ...down: boolean[]): string | undefined => {
    const routes = [{ ...route("a.test", State.NONE), ...change }];
    return currentRoutes(routing({ routes, routers: down.map((each, at) => ({ nodeId: `n${at}`, down: each })) }))
      .routes[0]?.status?.label;
  };
  assert.equal(status({}, false, false), "Serving");
  assert.equal(status({ pendingNodeIds: ["n1"] }, false, false, true), "On 1 of 3 routers");
  assert.equal(status({ servingTasks: 0 }, false), "No tasks");
  assert.equal(status({ servingTasks: 0, serviceId: "" }, false), "Serving");
  assert.equal(status({}, true), "No router");
});

test("failing routers and certificates need attention, each once", () => {
  const routes = [
    route("a.test", State.VALID, { message: "rate limit" }),
    ...["", "/api"].map((path) => route("b.test", State.FAILED, { message: "no DNS record", path })),
    route("c.test", State.EXPIRED),
    ...[State.VALID, State.PENDING].map((state) => route(`fine${state}.test`, state)),
    route("plain.test", State.NONE, { message: "ACME is not set up" }),
  ];
  const routers = [
    { hostname: "m1" },
    { hostname: "w1", error: "port 80 is in use" },
    { hostname: "w2", error: "down", down: true },
  ];
  assert.deepEqual(
    routeProblems(routing({ routes, routers })).map(({ kind, reason, subject }) => `${kind}: ${subject} ${reason}`),
    [
      "Router failing: w1 port 80 is in use",
      "Certificate failed: b.test no DNS record",
      "Certificate expired: c.test ",
      "Certificate not renewed: a.test rate limit",
    ],
  );
  assert.equal(routeProblems(routing({ routes }))[0]?.kind, "No router");
});

test("the routes of all pages are shown with the first page's routers", async () => {
  const pages = [
    ListRoutesResponse.create({
      routes: [route("a.test", State.NONE)],
      routers: [{ hostname: "m1" }],
      config: { httpPort: 81 },
    }),
    ListRoutesResponse.create({ routes: [route("b.test", State.NONE)] }),
  ];
  const { routers, routes } = await ROUTE_VIEWS.routes.load(
    context([], () => pages),
    {},
  );
  assert.deepEqual([routers?.length, ...routes.map(({ url }) => url)], [1, "http://a.test:81", "http://b.test:81"]);
});

test("a past time shows the stored routes, and a cluster without routes makes no call", async () => {
  const unexpected = (): never => assert.fail("ListRoutes was called");
  const past = context(["a.test"], unexpected, true);
  const routes = [{ name: "a.test", url: "", service: "web", port: 80, options: [] }];
  assert.deepEqual(await ROUTE_VIEWS.routes.load(past, { service: "web" }), { routes, omitted: 0 });
  assert.deepEqual(await ROUTE_VIEWS.siteUrls.load(context([], unexpected), {}), []);
});
