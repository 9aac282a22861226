// The rate limit and the body limit.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type IncomingMessage, type ServerResponse, request } from "node:http";
import type { IncomingHttpStatusHeader } from "node:http2";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { endpoint } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { session } from "../support/http2-client.ts";
import { echo, echoWebSockets, routeWith } from "../support/option-fixture.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

const HOURLY = { rateLimit: { requests: 1, periodSeconds: 3_600 } };

test("each client has its own rate on each route, and an IPv6 network is one client", async (t) => {
  const f = await RouterFixture.open(t);
  await f.serve({
    config: { trustedProxies: ["127.0.0.1/32"] },
    routes: [routeWith("a", HOURLY), routeWith("b", HOURLY)],
    endpoints: [endpoint("a", await fakeTask(t, "one")), endpoint("b", await fakeTask(t, "two"))],
  });
  const status = async (client: string, from = "127.0.0.1", host = "a.test"): Promise<number> =>
    (await f.http(host, "/", { from, headers: { "x-forwarded-for": client } })).status;
  for (const client of ["10.0.0.1", "::ffff:10.0.0.2", "::ffff:10.0.0.3", "2001:db8::1", "2001:db8:0:1::1"])
    assert.equal(await status(client), 200, client);
  for (const client of ["10.0.0.1", "10.0.0.2", "2001:db8::f:2"]) assert.equal(await status(client), 429, client);
  assert.equal(await status("10.0.0.1", "127.0.0.1", "b.test"), 200);
  assert.deepEqual([await status("10.1.0.1", "127.0.0.2"), await status("10.1.0.2", "127.0.0.2")], [200, 429]);
  const { headers } = await f.http("a.test", "/", { from: "127.0.0.2" });
  assert.match(headers["retry-after"] ?? "", /^(?:3600|35\d\d)$/);
});

test("a client over the limit still gets its rate", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const routes = [routeWith("a", { rateLimit: { requests: 5, periodSeconds: 1 } })];
  await f.serve({ routes, endpoints: [endpoint("a", task)] });
  const startMs = performance.now();
  for (let round = 0; round < 13; round++) {
    await sleep(50);
    await Promise.all(Array.from({ length: 5 }, () => f.http("a.test")));
  }
  const allowed = 5 + (performance.now() - startMs) / 200;
  assert.ok(task.seen.length >= 8 && task.seen.length <= allowed, `${task.seen.length} of ${allowed}`);
});

test("a request that an old worker has counted is not counted again", async (t) => {
  const f = await RouterFixture.open(t);
  const routes = [routeWith("a", { ...HOURLY, compress: true }, { holdsRequests: true })];
  await f.serve({ routes });
  const held = f.http("a.test", "/", { headers: { "accept-encoding": "gzip" } });
  await f.untilReport(({ waitingServiceIds }) => waitingServiceIds.length > 0);
  await f.serve({ routes, endpoints: [endpoint("a", await fakeTask(t, "task"))], config: { accessLog: true } });
  const answers = [await held, await f.http("a.test"), await f.http("a.test")];
  assert.deepEqual(
    answers.map(({ status }) => status),
    [200, 200, 429],
  );
});

test("a body one byte over the limit gets 413 however it is sent, and is no error of the task", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const table = { endpoints: [endpoint("a", task)], certificates: [await issued("a.test")] };
  for (const limit of [10, 300_000]) {
    await f.serve({ ...table, routes: [routeWith("a", { bodyBytesMax: limit })] });
    const client = session(t, f, "a.test");
    for (const size of [limit, limit + 1, limit]) {
      const body = Buffer.alloc(size);
      const expected = size > limit ? [413, "the request body is too large\n"] : [200, "task"];
      for (const headers of [{}, { "transfer-encoding": "chunked" }]) {
        const answer = await f.http("a.test", "/", {
          method: "POST",
          body,
          headers: { ...headers, connection: "keep-alive" },
        });
        assert.deepEqual([answer.status, answer.body], expected);
      }
      for (const method of ["POST", "GET"]) {
        const stream = client.request({ ":authority": "a.test", ":method": method }, { endStream: false }).end(body);
        const [headers] = (await once(stream, "response")) as [IncomingHttpStatusHeader];
        assert.deepEqual([headers[":status"], await text(stream)], expected);
      }
      assert.deepEqual(
        task.seen.splice(0).map(({ bytes }) => bytes),
        size > limit ? [] : [size, size, size, size],
      );
    }
  }
  for (const length of [2 ** 31, 2 ** 32 + 1])
    assert.equal((await f.http("a.test", "/", { method: "POST", headers: { "content-length": length } })).status, 413);
  assert.equal((await f.totals()).get("task")?.errors, 0);
});

test("a limited body streams, and is aborted even after the response has begun; WebSockets have no limit", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  echoWebSockets(task.server);
  const routes = [routeWith("a", { bodyBytesMax: 10, compress: true })];
  await f.serve({ routes, endpoints: [endpoint("a", task)], certificates: [await issued("a.test")] });
  const sent = request({ host: "127.0.0.1", port: f.ports.httpPort, method: "POST", headers: { host: "a.test" } });
  sent.on("error", () => undefined).write("first");
  const [received, reply] = (await once(task.server, "request")) as [IncomingMessage, ServerResponse];
  reply.write("early");
  const [response] = (await once(sent, "response")) as [IncomingMessage];
  sent.end("and the rest");
  await Promise.all([received, response.resume()].map((side) => assert.rejects(once(side, "end"), /aborted/)));

  const message = "m".repeat(100);
  assert.equal(await echo(f, message), message);
  const client = session(t, f, "a.test");
  await once(client, "remoteSettings");
  const headers = { ":method": "CONNECT", ":protocol": "websocket", ":path": "/", "sec-websocket-version": "13" };
  const stream = client.request({ ...headers, ":authority": "a.test" }).on("error", () => undefined);
  await once(stream, "response");
  stream.write(`\x82\xe4\0\0\0\0${message}`, "latin1");
  assert.deepEqual(await once(stream, "data"), [Buffer.from(`\x82\x64${message}`, "latin1")]);
});
