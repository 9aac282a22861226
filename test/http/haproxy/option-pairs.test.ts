// Options that meet each other, authentication and gRPC.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import { type ServerHttp2Stream, createServer as createHttp2Server } from "node:http2";
import { test } from "node:test";
import { createGunzip } from "node:zlib";
import { RouteConfig_Protocol, RouteOptions } from "../../../proto/gen/route-specs.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { type Answer, underLoad } from "../support/http-client.ts";
import { session } from "../support/http2-client.ts";
import { asTask, headerList, routeWith } from "../support/option-fixture.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

const FILTERS = { compress: true, bodyBytesMax: 100 };
const FILTERED = { "accept-encoding": "gzip", "transfer-encoding": "chunked" };

test("all options work on one route, and each applies once", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  let checks = 0;
  const login = createServer(({ headers }, response) => {
    checks++;
    response.writeHead(Number(headers["x-verdict"])).end("login");
  });
  const options = {
    ...RouteOptions.create(),
    ...FILTERS,
    stripPrefix: true,
    basicAuthSecret: "users",
    forwardAuth: { service: "login", port: 80, path: "/", headers: [] },
    rateLimit: { requests: 4, periodSeconds: 3_600 },
    requestHeaders: headerList({ authorization: "" }),
    responseHeaders: headerList({ "x-a": "b" }),
  };
  const htpasswd = "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=";
  const resources = { htpasswd, forwardAuthRouteId: "login", errorPage: Buffer.from("page") };
  await f.serve({
    routes: [
      route("a", { path: "/app", options, sticky: true, allow: ["127.0.0.5/32"] }, { resources }),
      route("login"),
    ],
    endpoints: [endpoint("a", task), endpoint("login", await asTask(t, login))],
  });
  const post = async (password: string, verdict: number): Promise<Answer> => {
    const headers = { ...FILTERED, authorization: `Basic ${btoa(`ann:${password}`)}`, "x-verdict": verdict };
    const answer = await f.http("a.test", "/app/app/x", { method: "POST", body: "body", headers, from: "127.0.0.5" });
    assert.equal(answer.headers["x-a"], "b");
    return answer;
  };
  assert.equal((await post("wrong", 200)).status, 401);
  assert.partialDeepStrictEqual(await post("secret", 403), { status: 403, body: "login" });
  assert.partialDeepStrictEqual(await post("secret", 504), { status: 504, body: "page" });
  assert.equal((await post("secret", 200)).headers["set-cookie"]?.length, 1);
  assert.equal((await post("secret", 200)).status, 429);
  assert.deepEqual(
    task.seen.map(({ bytes, headers, url }) => [url, bytes, headers.authorization]),
    [["/app/x", 4, undefined]],
  );
  assert.equal(checks, 3);
});

test("a gRPC call streams through the filters and keeps its trailers", async (t) => {
  const f = await RouterFixture.open(t);
  const server = createHttp2Server().on("stream", (stream: ServerHttp2Stream) => {
    stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "5" })).pipe(stream);
  });
  const endpoints = [endpoint("a", await asTask(t, server), { protocol: RouteConfig_Protocol.H2C })];
  await f.serve({ routes: [routeWith("a", FILTERS)], endpoints, certificates: [await issued("a.test")] });
  const headers = { ":authority": "a.test", ":method": "POST", "content-type": "application/grpc", te: "trailers" };
  const stream = session(t, f, "a.test").request(headers);
  for (const message of ["one", "two", "three", "four"]) {
    stream.write(message);
    assert.equal(String(await once(stream, "data")), message);
  }
  assert.partialDeepStrictEqual((await once(stream.end(), "trailers"))[0], { "grpc-status": "5" });
});

test("a request and its response stream at the same time through either filter", { timeout: 60_000 }, async (t) => {
  const f = await RouterFixture.open(t);
  const server = createServer((received, reply) => {
    reply.writeHead(200, { "content-type": "text/plain" }).flushHeaders();
    received.pipe(reply);
  });
  const table = { endpoints: [endpoint("a", await asTask(t, server))], certificates: [await issued("a.test")] };
  for (const compress of [true, false]) {
    await f.serve({ ...table, routes: [routeWith("a", { compress, bodyBytesMax: compress ? 0 : 50 })] });
    const headers = { ":authority": "a.test", ":method": "POST", "accept-encoding": "gzip" };
    const stream = session(t, f, "a.test").request(headers);
    const pieces = compress ? stream.pipe(createGunzip()) : stream;
    for (let count = 0; count < 10; count++) {
      stream.write("piece");
      assert.equal(String(await once(pieces, "data")), "piece");
    }
    await once(stream.end(), "close");
  }
});

test("no request fails or escapes a limit while options change and HAProxy reloads", async (t) => {
  const f = await RouterFixture.open(t);
  const endpoints = [endpoint("a", await fakeTask(t, "task"))];
  const serve = (round: number): Promise<unknown> => {
    const options = {
      compress: round % 2 === 0,
      bodyBytesMax: 10 + round,
      responseHeaders: headerList({ x: `r${round}` }),
    };
    return f.serve({ routes: [routeWith("a", options)], endpoints, config: { accessLog: round % 8 > 3 } });
  };
  await serve(0);
  await underLoad(
    async () => {
      assert.equal((await f.http("a.test", "/", { headers: { "accept-encoding": "gzip" } })).body, "task");
      for (const size of [10, 100]) {
        const answer = await f.http("a.test", "/", { method: "POST", headers: FILTERED, body: Buffer.alloc(size) });
        assert.deepEqual([answer.status, "x" in answer.headers], [size === 10 ? 200 : 413, true]);
      }
    },
    async () => {
      for (let round = 1; round < 16; round++) await serve(round);
    },
  );
});
