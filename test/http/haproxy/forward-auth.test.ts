// Forward authentication in a real HAProxy.

import assert from "node:assert/strict";
import { once } from "node:events";
import type { ServerResponse } from "node:http";
import { connect, createServer } from "node:http2";
import { createServer as createTlsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { WebSocket, WebSocketServer } from "ws";
import { RouteConfig_Protocol } from "../../../proto/gen/route-specs.ts";
import { USERS, login } from "../../support/fixtures/htpasswd.ts";
import { type TableContent, endpoint, route } from "../../support/fixtures/routing-table.ts";
import { authService, authelia, guardedRoute } from "../support/auth-fixture.ts";
import { fakeTask } from "../support/fake-task.ts";
import { underLoad } from "../support/http-client.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

const SESSION = { cookie: "session=ann" };

test("forward authentication", async (t) => {
  const fixture = await RouterFixture.open(t);
  const [task, sso] = [await fakeTask(t, "a"), await authService(t, "s1")];
  const web = endpoint("web", task);
  const routes = [guardedRoute(), route("sso")];
  const holding = [guardedRoute(), route("sso", {}, { holdsRequests: true })];
  const table = { routes, endpoints: [web, endpoint("sso", sso)], config: { trustedProxies: ["127.0.0.9/32"] } };
  const serve = (changes: TableContent = {}, error?: RegExp): ReturnType<RouterFixture["serve"]> =>
    fixture.serve({ ...table, ...changes }, error);
  const status = async (headers: Record<string, string> = SESSION, path = "/"): Promise<number> =>
    (await fixture.http("web.test", path, { headers })).status;
  const nextSubrequest = (): Promise<ServerResponse> =>
    new Promise((resolve) => {
      sso.handle = (_, response) => {
        sso.handle = authelia;
        resolve(response);
      };
    });
  t.beforeEach(async () => {
    sso.handle = authelia;
    task.seen.length = 0;
    await serve();
  });

  await t.test("the service learns the real request, even through a trusted proxy", async () => {
    const forged = ["x-forwarded-host", "x-forwarded-uri", "x_forwarded_method", "x-original-url", "tsswarm-auth"];
    const cookie = `big=${"c".repeat(60_000)}`;
    const headers = {
      ...Object.fromEntries(forged.map((name) => [name, "x"])),
      "x-forwarded-for": "10.0.0.1, 192.0.2.1",
      cookie,
    };
    for (const [from, client] of [
      ["127.0.0.1", "127.0.0.1"],
      ["127.0.0.9", "192.0.2.1"],
    ] as const) {
      const answer = await fixture.http("WEB.test.:81", "/a%20b?c=d", { method: "POST", body: "data", headers, from });
      assert.deepEqual(
        [answer.status, answer.headers.location],
        [302, "https://sso.test/?rd=http://web.test:81/a%20b?c=d"],
      );
      const seen = sso.seen.at(-1);
      assert.deepEqual([seen?.method, seen?.url], ["GET", "/api/authz/forward-auth?a=b"]);
      assert.deepEqual(
        { ...seen?.headers },
        {
          host: "sso:9091",
          cookie,
          "x-forwarded-method": "POST",
          "x-forwarded-proto": "http",
          "x-forwarded-host": "web.test:81",
          "x-forwarded-uri": "/a%20b?c=d",
          "x-forwarded-for": client,
          "x-real-ip": client,
        },
      );
    }
    for (const path of ["/public/../admin", "/public/%2E.%2fadmin", "/public/..;/admin", "//admin/public"])
      assert.equal(await status(SESSION, path), 400);
    assert.equal(task.seen.length, 0);
  });

  await t.test("the task gets the body, and the listed headers only from the service", async () => {
    const given = {
      authorization: `Bearer ${"t".repeat(8_000)}`,
      "x-forwarded-user": "%[src]",
      "remote-user": ["a", "b"],
    };
    sso.handle = (_, response) => {
      response.writeEarlyHints({ link: "</a>; rel=preload" });
      response.writeHead(204, { ...given, "remote-unlisted": "x" }).end();
    };
    const headers = { "Remote-User": "root", Remote_User: "root", "remote.user": "root", "remote-groups": "admins" };
    assert.equal(
      (await fixture.http("web.test", "/", { method: "PUT", headers, body: Buffer.alloc(3e6) })).status,
      200,
    );
    const identity = Object.entries(task.seen[0]?.headers ?? {}).filter(([name]) => /remote|user|auth/.test(name));
    assert.deepEqual([task.seen[0]?.bytes, Object.fromEntries(identity)], [3e6, { ...given, "remote-user": "a, b" }]);
  });

  await t.test("no other route to the port lets a client name its user", async () => {
    const others = [
      { ...route("web", { path: "/public" }), id: "open" },
      { ...route("web", { hosts: ["api.test"], port: 81 }), id: "api" },
      route("other"),
    ];
    await serve({ routes: [...routes, ...others], endpoints: others.map(({ id }) => endpoint(id, { ...task, id })) });
    const headers = { authorization: "Bearer token", "remote-user": "root", "remote.user": "root" };
    for (const host of ["web.test", "api.test", "other.test"]) await fixture.http(host, "/public", { headers });
    const names = Object.keys(headers);
    assert.deepEqual(
      task.seen.map((seen) => names.filter((name) => name in seen.headers)),
      [["authorization"], names, names],
    );
  });

  await t.test("conditions and ranges are for the task, not for the service", async () => {
    const headers = { "if-match": '"1"', "if-none-match": "*", range: "bytes=100-" };
    assert.equal(await status({ ...SESSION, ...headers }), 200);
    assert.partialDeepStrictEqual(task.seen[0]?.headers, headers);
    for (const name of Object.keys(headers)) assert.equal(sso.seen.at(-1)?.headers[name], undefined);
  });

  await t.test("a WebSocket is checked, then passes", async () => {
    new WebSocketServer({ server: task.server }).on("connection", (peer, { headers }) =>
      peer.send(String(headers["remote-user"])),
    );
    const url = `ws://127.0.0.1:${fixture.ports.httpPort}/`;
    await assert.rejects(once(new WebSocket(url, { headers: { host: "web.test" } }), "open"), /302/);
    const socket = new WebSocket(url, { headers: { host: "web.test", ...SESSION } });
    assert.equal(String((await once(socket, "message"))[0]), "ann");
    socket.terminate();
  });

  await t.test("a denial reaches the client in every framing, without a body that is too long", async () => {
    const cookies = ["a=1; Expires=Thu, 01 Jan 2099 00:00:00 GMT", `b=${"2".repeat(4_000)}`];
    const session = connect(`http://127.0.0.1:${fixture.ports.httpPort}`);
    for (const framing of ["length", "chunks", "close"])
      for (const page of ["", "line\r\n".repeat(10_000), "x".repeat(70_000)]) {
        sso.handle = (_, response) => {
          if (framing === "length") response.setHeader("content-length", page.length);
          if (framing === "close") response.setHeader("connection", "close").removeHeader("transfer-encoding");
          response.writeHead(403, { "set-cookie": cookies }).write(page.slice(0, 5));
          response.end(page.slice(5));
        };
        const expected = page.length > 65_536 ? "" : page;
        const { body, headers, status: code } = await fixture.http("web.test");
        assert.deepEqual([code, headers["set-cookie"], headers["tsswarm-auth"]], [403, cookies, undefined]);
        assert.ok(body === expected, framing);
        assert.ok((await text(session.request({ ":authority": "web.test" }))) === expected, `${framing} over HTTP/2`);
      }
    session.close();
  });

  await t.test("a broken or missing service admits nobody", async () => {
    const ok = "HTTP/1.1 200 OK\r\n";
    for (const bytes of [
      "",
      "200 OK\r\n\r\n",
      ok,
      `${ok}content-length: 9\r\n\r\nx`,
      `${ok}transfer-encoding: chunked\r\n\r\n1\r\nx\r\n`,
    ]) {
      sso.handle = ({ socket }) => void socket.end(bytes);
      assert.equal(await status(), 503, bytes);
    }
    await serve({ endpoints: [web] });
    assert.equal(await status(), 503);
    await serve({ routes: [guardedRoute()] }, /sso has no route to port 9091/);
    assert.equal(await status(), 503);
    await serve({ routes: [guardedRoute({ path: "/ HTTP/1.1\r\nx:" }), route("sso")] }, /invalid/);
    assert.deepEqual([await status(), task.seen], [503, []]);
  });

  await t.test("the service may speak h2c or HTTPS", async () => {
    const { chainPem: cert, keyPem: key } = await issued("sso.test");
    for (const [protocol, server] of [
      [RouteConfig_Protocol.H2C, createServer()],
      [RouteConfig_Protocol.HTTPS, createTlsServer({ cert, key })],
    ] as const) {
      await once(server.addListener("request", authelia).listen(0, "127.0.0.1"), "listening");
      t.after(() => void server.close());
      const { port } = server.address() as AddressInfo;
      await serve({ endpoints: [web, endpoint("sso", { id: "s3", port }, { protocol })] });
      assert.deepEqual([await status(), (await fixture.http("web.test")).body], [200, "Found"]);
    }
  });

  await t.test("with basic authentication, both must admit", async () => {
    await serve({ routes: [guardedRoute({}, USERS.md5), route("sso")] });
    const both = { ...SESSION, ...login("md5") };
    assert.deepEqual([await status(), await status(login("md5")), await status(both)], [401, 302, 200]);
    sso.handle = ({ socket }) => void socket.destroy();
    assert.equal(await status(both), 503);
  });

  await t.test("a request starts again if its route changes while it waits", async () => {
    const [subrequest, pending] = [nextSubrequest(), status()];
    const response = await subrequest;
    await serve({ routes: [guardedRoute({}, USERS.md5), route("sso")] });
    response.end();
    assert.equal(await pending, 401);
  });

  await t.test("an update of the service waits for subrequests, and fails none", async () => {
    const endpoints = [web, endpoint("sso", sso, { serving: false }), endpoint("sso", await authService(t, "s2"))];
    const [subrequest, pending] = [nextSubrequest(), status()];
    const response = await subrequest;
    await underLoad(
      async () => assert.equal(await status(), 200),
      async () => assert.deepEqual((await serve({ routes: holding, endpoints })).drainingTaskIds, ["s1"]),
    );
    response.end();
    assert.equal(await pending, 200);
  });

  await t.test("a request wakes the service, and waits for it across a reload", async () => {
    await serve({ routes: holding, endpoints: [web] });
    const pending = Promise.all([status(), status({})]);
    await fixture.untilReport(({ waitingServiceIds }) => waitingServiceIds.join() === "sso");
    await serve({ routes: holding, endpoints: [web], config: {} });
    await serve({ routes: holding, config: {} });
    assert.deepEqual(await pending, [200, 302]);
  });

  await t.test("it needs no daemon", async () => {
    await fixture.restartDaemon();
    assert.deepEqual([await status(), await status({})], [200, 302]);
  });

  await t.test("a worker that started with half-written maps rejects requests", { timeout: 30_000 }, async () => {
    await fixture.process.worker("clear map options.map", t.signal);
    const answer = await fixture.http("web.test", "/", { headers: SESSION });
    assert.deepEqual([answer.status, answer.body], [503, "the route is changing\n"]);
  });
});
