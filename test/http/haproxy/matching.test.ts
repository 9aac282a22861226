// Exact paths, the default host and its certificate, prefix removal and redirects.

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import type { RouteEntry } from "../../../proto/gen/routes.ts";
import { certificateEntry, endpoint, route, routeAt } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

test("an exact path overrides a prefix, and the default host gets only hosts without a route", async (t) => {
  const f = await RouterFixture.open(t);
  const routes = [
    routeAt("home", "a.test", { exact: true }),
    routeAt("exact", "a.test/api", { exact: true }),
    routeAt("prefix", "a.test/api"),
    routeAt("wild", "*.w.test/api", { exact: true }),
    routeAt("default", "*"),
    route("unsafe", { hosts: ["a.test"], path: "/api/admin", allow: ["nonsense"] }),
  ];
  const endpoints = await Promise.all(routes.map(async ({ id }) => endpoint(id, await fakeTask(t, id))));
  const withoutHost = (target: string): Promise<string> => {
    const socket = connect(f.ports.httpPort, "127.0.0.1");
    socket.write(`GET ${target} HTTP/1.0\r\n\r\n`);
    return text(socket);
  };
  await f.serve({ routes: [route("other")] });
  assert.match(await withoutHost("/"), /^HTTP\/1.. 400/);
  for (const accessLog of [false, true]) {
    await f.serve({ routes, endpoints, config: { accessLog } }, /service unsafe: invalid address/);
    for (const [host, path, expected] of [
      ["a.test", "/?x", "home"],
      ["a.test", "/x", 404],
      ["a.test", "/api?x", "exact"],
      ["a.test", "/api/", "prefix"],
      ["a.test", "/api/?", "prefix"],
      ["a.test", "/api/admin", 503],
      ["a.test", "/api/Admin", 400],
      ["x.w.test", "/api", "wild"],
      ["x.w.test", "/api/x", 404],
      ["*", "/", 400],
      ...["other.test", "localhost", "127.0.0.1", "[::1]:80"].map((name) => [name, "/api", "default"] as const),
    ] as const) {
      const { body, status } = await f.http(host, path);
      assert.equal(status === 200 ? body : status, expected, `${host} ${path}`);
    }
    assert.match(await withoutHost("/"), /default$/);
    assert.match(await withoutHost("http://a.test/"), /^HTTP\/1.. 400/);
  }
});

test("a client without SNI gets the default host's certificate, or else always the same placeholder", async (t) => {
  const f = await RouterFixture.open(t);
  const table = { routes: [route("a"), routeAt("any", "*")], endpoints: [endpoint("a", await fakeTask(t, "task"))] };
  const presented = async (servername: string): Promise<string | undefined> => {
    const { body, fingerprint } = await f.https("a.test", "/", { servername });
    assert.equal(body, "task");
    return fingerprint;
  };
  await f.serve(table);
  const placeholder = await presented("");
  const own = await issued("a.test");
  for (const accessLog of [false, true]) {
    const config = { accessLog };
    for (const fallback of [await issued("*", ["a.test"]), await issued("*", ["b.test"])]) {
      await f.serve({ ...table, config, certificates: [fallback, own] });
      assert.deepEqual(
        await Promise.all(["", "unknown.test", "a.test"].map(presented)),
        [fallback, fallback, own].map(({ chainPem }) => new X509Certificate(chainPem).fingerprint256),
      );
    }
    assert.equal((await f.http("[::1]:80", "/x")).headers.location, `https://[::1]:${f.ports.httpsPort}/x`);
    const { current } = await f.workers();
    await f.restartDaemon();
    await f.serve({ ...table, config, certificates: [own] });
    assert.equal(await presented(""), placeholder);
    await assert.rejects(f.https("a.test", "/", { servername: "unknown.test" }));
    assert.equal((await f.workers()).current, current);
  }
});

test("prefix removal keeps the encoding and the query, and names the prefix", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const routes = [routeAt("a", "a.test/my/app", { stripPrefix: true, compress: true })];
  await f.serve({ routes, endpoints: [endpoint("a", task)], config: { trustedProxies: ["127.0.0.8"] } });
  const headers = { "x-forwarded-prefix": "/outer/", "accept-encoding": "gzip" };
  for (const rest of ["", "/", "?", "?a=%2F&b", "/my/app", "//a%2Fb/../%;c?d=/my/app"]) {
    await f.http("a.test", `/my/app${rest}`, { headers });
    const seen = task.seen.pop();
    assert.deepEqual([seen?.url, seen?.headers["x-forwarded-prefix"]], [rest.replace(/^\/?/, "/"), "/my/app"]);
  }
  await f.http("a.test", "/my/app", { headers, from: "127.0.0.8" });
  assert.equal(task.seen.pop()?.headers["x-forwarded-prefix"], "/outer/my/app");
});

test("redirects need no service, append the rest of the URL, and stay on the intended site", async (t) => {
  const f = await RouterFixture.open(t);
  const moved = (status: number, [from, location]: readonly [string, string]): RouteEntry => ({
    ...routeAt(from, from, { redirect: { location, status } }),
    serviceId: "",
  });
  const routes = [
    moved(308, ["www.a.test", "https://a.test"]),
    moved(301, ["a.test/.well-known/carddav", "/remote.php/dav/"]),
    moved(302, ["a.test/old", "/"]),
    moved(307, ["b.test", "https://a.test/%[src];'$x,"]),
  ];
  const certificates = [certificateEntry("www.a.test", { challengeToken: "t", challengeResponse: "t.print" })];
  await f.serve({ routes: [route("other")] });
  await f.serve({ routes, certificates });
  for (const [host, path, expected] of [
    ["www.a.test", "/", "308 https://a.test/"],
    ["www.a.test", "//x%2Fy?z=%20", "308 https://a.test//x%2Fy?z=%20"],
    ["a.test", "/.well-known/carddav", "301 /remote.php/dav/"],
    ["a.test", "/.well-known/carddav/x?y", "301 /remote.php/dav/x?y"],
    ["a.test", "/old?x", "302 /?x"],
    ["a.test", "/old//other.test", "302 /other.test"],
    ["a.test", "/old/\\/other.test", "302 /other.test"],
    ["b.test", "/", "307 https://a.test/%[src];'$x,"],
  ] as const) {
    const { headers, status } = await f.http(host, path);
    assert.equal(`${status} ${headers.location}`, expected);
  }
  assert.equal((await f.http("www.a.test", "/.well-known/acme-challenge/t")).body, "t.print");
});
