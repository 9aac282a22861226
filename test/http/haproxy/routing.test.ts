// Which task a request reaches, and which requests reach none.

import assert from "node:assert/strict";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { RouteConfig_Http } from "../../../proto/gen/route-specs.ts";
import { certificateEntry, endpoint, route } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

test("routes by host, one-label wildcard and longest prefix of complete segments", async (t) => {
  const f = await RouterFixture.open(t);
  const routes = [
    route("root", { hosts: ["a.test", "b.test"] }),
    route("api", { hosts: ["a.test"], path: "/api" }),
    route("v2", { hosts: ["a.test"], path: "/api/v2" }),
    route("wild", { hosts: ["*.a.test"] }),
    route("exact", { hosts: ["www.a.test"] }),
  ];
  const endpoints = await Promise.all(routes.map(async ({ id }) => endpoint(id, await fakeTask(t, id))));
  const check = async (): Promise<void> => {
    for (const [host, path, expected] of [
      ["a.test", "/", "root"],
      ["b.test", "/api", "root"],
      ["A.Test.:8080", "/api", "api"],
      ["a.test", "/api?x=/v2", "api"],
      ["a.test", "/api/v20", "api"],
      ["a.test", "/api/v2/x%2Fy;z//.well", "v2"],
      ["a.test", "/apis", "root"],
      ["x.a.test", "/api", "wild"],
      ["x.a.test", "/a%20b", "wild"],
      ["www.a.test", "/", "exact"],
      ["x.y.a.test", "/", 404],
      ["a.test.evil", "/", 404],
      ["[::1]:80", "/", 404],
      ["a.test/api", "/", 400],
      ["x, a.test", "/", 400],
    ] as const) {
      const { body, status } = await f.http(host, path);
      assert.equal(status === 200 ? body : status, expected, `${host} ${path}`);
    }
  };
  await f.serve({ routes, endpoints });
  await check();
  const { current } = await f.workers();
  await f.serve({ routes: routes.slice(0, 1), endpoints });
  assert.equal((await f.http("a.test", "/api/v2")).body, "root");
  await f.serve({ routes, endpoints });
  await check();
  assert.equal((await f.http("a.test", "/", { from: "::1" })).body, "root");
  assert.deepEqual(await f.workers(), { current, old: [] });
});

test("an allow-list holds however the host and path are written", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const admin = (allow: string[]): Parameters<typeof f.serve>[0] => ({
    routes: [
      route("site", { http: RouteConfig_Http.ALLOW }),
      route("admin", { hosts: ["site.test"], path: "/admin", allow, http: RouteConfig_Http.ALLOW }),
      route("public", { hosts: ["site.test"], path: "/admin/public", http: RouteConfig_Http.ALLOW }),
    ],
    endpoints: ["site", "admin", "public"].map((id) => endpoint(id, { id, port: task.port })),
    certificates,
  });
  const certificates = [await issued("other.test")];
  await f.serve(admin(["127.0.0.4/31", "::1/128"]));
  for (const path of ["/admin", "/admin/", "/admin/x%20y", "/admin?x", "/admin/../x", "/admin/public%2Fx"])
    assert.equal((await f.http("site.test", path)).status, 403, path);
  for (const host of ["SITE.test", "site.test.", "site.test:1"])
    assert.equal((await f.http(host, "/admin")).status, 403);
  assert.equal((await f.https("site.test", "/admin", { servername: "other.test" })).status, 403);
  assert.equal((await f.http("site.test", "http://site.test/admin")).status, 403);
  assert.equal((await f.http("site.test", "/admin", { headers: { "x-forwarded-for": "127.0.0.4" } })).status, 403);
  for (const path of [
    ...["//admin", "/./admin", "/x/../admin", "/x/%2e%2E/admin", "/%61dmin", "/%2fadmin", "/admin%2Fx", "/admin;x"],
    ...["/;x/admin", "/x/..;/admin", "/\\admin", "/admin%5cx", "/admin%00", "/admin/public/..", "/admin#x"],
    ...["/;x%2Fadmin", "/%zz/../admin", "/ADMIN", "/Admin/x", "/%41dmin"],
  ])
    assert.equal((await f.http("site.test", path)).status, 400, path);
  const tunnel = connect(f.ports.httpPort, "127.0.0.1");
  tunnel.write("CONNECT site.test:80 HTTP/1.1\r\nHost: site.test:80\r\nConnection: close\r\n\r\n");
  assert.match(await text(tunnel), /^HTTP\/1.1 405/);
  assert.equal(task.seen.length, 0);
  for (const path of ["/Other", "/admin/public/X"]) assert.equal((await f.http("site.test", path)).status, 200, path);
  await f.http("site.test", "/", { headers: { connection: "upgrade", upgrade: "h2c" } });
  assert.deepEqual(
    task.seen.map(({ headers }) => headers.upgrade),
    [undefined, undefined, undefined],
  );

  const statuses = (): Promise<number[]> =>
    Promise.all(
      ["127.0.0.3", "127.0.0.4", "127.0.0.5", "127.0.0.6", "::1"].map(
        async (from) => (await f.http("site.test", "/admin", { from })).status,
      ),
    );
  assert.deepEqual(await statuses(), [403, 200, 200, 403, 200]);
  await f.serve(admin(["127.0.0.6"]));
  assert.deepEqual(await statuses(), [403, 403, 403, 200, 403]);
  await f.serve(admin(["::/0"]));
  assert.deepEqual(await statuses(), [403, 403, 403, 403, 200]);
});

test("redirects once a host has a certificate, but never a challenge or the health URL", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const routes = [
    route("auto", { hosts: ["auto.test", "bare.test"] }),
    route("both", { http: RouteConfig_Http.ALLOW }),
    route("closed", { http: RouteConfig_Http.REDIRECT, allow: ["127.0.0.9"] }, { holdsRequests: true }),
  ];
  const endpoints = ["auto", "both"].map((id) => endpoint(id, { id, port: task.port }));
  const challenge = certificateEntry("closed.test", { challengeToken: "tok-en", challengeResponse: "tok-en.print" });
  const certificates = [await issued("auto.test"), await issued("both.test"), challenge];
  await f.serve({ routes, endpoints, certificates });

  const { headers, status } = await f.http("auto.test:81", "/a?b=c", { method: "POST" });
  assert.deepEqual([status, headers.location], [308, `https://auto.test:${f.ports.httpsPort}/a?b=c`]);
  for (const answer of [f.https("auto.test"), f.http("bare.test"), f.http("both.test"), f.https("both.test")])
    assert.equal((await answer).body, "task");
  const path = "/.well-known/acme-challenge/tok-en";
  assert.equal((await f.http("closed.test", path)).body, "tok-en.print");
  assert.equal((await f.http("closed.test", `${path}x`)).status, 403);
  assert.equal((await f.http("closed.test", `${path}x`, { from: "127.0.0.9" })).status, 308);
  assert.equal((await f.http("auto.test", path)).body, "task");
  assert.equal((await f.http("auto.test", path, { method: "POST" })).status, 308);
  for (const rest of ["/../../../x", "%2f..", ".php"])
    assert.equal((await f.http("auto.test", path + rest)).status, 308);

  const health = async (): Promise<number> => (await f.http("auto.test", "/.well-known/tsswarm/health")).status;
  assert.equal(await health(), 200);
  await f.serve({ routes, endpoints, draining: true });
  assert.equal(await health(), 503);
  assert.equal((await f.http("closed.test", path)).status, 403);
  await f.serve({ routes, endpoints });
  assert.equal(await health(), 200);
  await f.router.drain(t.signal);
  assert.equal(await health(), 503);
  assert.equal((await f.http("auto.test")).body, "task");
  assert.deepEqual(
    f.reports.flatMap(({ waitingServiceIds }) => waitingServiceIds),
    [],
  );
});

test("a path in another case does not pass an allow-list through the host's wildcard", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const [host, allow] = ["www.site.test", ["127.0.0.4/32"]];
  await f.serve({
    routes: [route("any", { hosts: ["*.site.test"] }), route("admin", { hosts: [host], path: "/admin", allow })],
    endpoints: ["any", "admin"].map((id) => endpoint(id, { id, port: task.port })),
  });
  assert.equal((await f.http(host, "/admin")).status, 403);
  assert.equal((await f.http(host, "/ADMIN")).status, 400);
  assert.equal((await f.http(host, "/admin", { from: "127.0.0.4" })).status, 200);
  assert.equal((await f.http(host, "/Other")).status, 200);
  assert.equal((await f.http("shop.site.test", "/ADMIN")).status, 200);
});
