// The limits on buffers and connections, on a host that seems to have little memory.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:http";
import type { ClientHttp2Session, ClientHttp2Stream, IncomingHttpHeaders } from "node:http2";
import { syncBuiltinESMExports } from "node:module";
import { connect } from "node:net";
import os from "node:os";
import { buffer } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { HEALTH_PATH } from "../../../agent/router/config/rules/well-known.ts";
import { eventually } from "../../cluster/support/timeouts.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { exchange, session } from "../support/http2-client.ts";
import { asTask, routeWith } from "../support/option-fixture.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

const MEMORY_BYTES = 64 * 2 ** 20;
/** More than that memory allows. */
const CONNECTIONS = 600;
const BODY = Buffer.alloc(500_000);
const OVERLOADED = "the router is overloaded\n";
const OPTIONS = { timeout: 60_000 };

async function smallRouter(t: TestContext, server = createServer()): Promise<RouterFixture> {
  t.mock.method(os, "totalmem", () => MEMORY_BYTES);
  t.mock.method(os, "availableParallelism", () => 1);
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.restoreAll();
    syncBuiltinESMExports();
  });
  const f = await RouterFixture.open(t);
  server.on("request", ({ url }, response) => url === "/hang" || response.end(BODY));
  const task = await asTask(t, server);
  await f.serve({
    routes: [route("a"), route("b"), route("c"), routeWith("gzip", { compress: true })],
    endpoints: ["a", "b", "c", "gzip"].map((id) => endpoint(id, { ...task, id })),
    certificates: [await issued("a.test")],
  });
  return f;
}

/** Starts downloads without reading them, until one is rejected. */
async function fill(client: ClientHttp2Session, host: string): Promise<ClientHttp2Stream[]> {
  const unread: ClientHttp2Stream[] = [];
  while (unread.length < 99) {
    const stream = client.request({ ":authority": host });
    const [headers] = (await once(stream, "response")) as [IncomingHttpHeaders];
    if (Number(headers[":status"]) === 503) return unread;
    unread.push(stream);
    await sleep(10);
  }
  assert.fail("no download was rejected");
}

test("slow downloads close their own route before the others, and still finish", OPTIONS, async (t) => {
  const f = await smallRouter(t);
  const unread = await fill(session(t, f, "a.test"), "a.test");
  assert.ok(unread.length > 32);
  assert.equal((await f.http("gzip.test")).status, 200);
  for (const host of ["b.test", "c.test"]) unread.push(...(await fill(session(t, f, "a.test"), host)));
  await eventually(async () => (await f.http("gzip.test")).body === OVERLOADED || undefined);
  assert.equal((await f.http("a.test", HEALTH_PATH)).status, 200);
  for (const body of await Promise.all(unread.map((stream) => buffer(stream)))) assert.equal(body.length, BODY.length);
  await eventually(async () => (await f.https("a.test")).status === 200 || undefined);
});

test("a stalled service leaves connections for other routes", OPTIONS, async (t) => {
  const server = createServer();
  const f = await smallRouter(t, server);
  const clients = Array.from({ length: CONNECTIONS / 50 }, () => session(t, f, "a.test"));
  for (const client of clients)
    for (let count = 0; count < 50; count++) {
      const response = exchange(client, { ":authority": "a.test", ":path": "/hang" });
      if (Array.isArray(await Promise.race([response, once(server, "request")]))) continue;
      assert.equal((await f.https("a.test")).body, OVERLOADED);
      assert.equal((await f.https("a.test", HEALTH_PATH)).status, 200);
      assert.equal((await f.http("gzip.test")).status, 200);
      return;
    }
  assert.fail("no request was rejected");
});

test("a request passes a filter while clients have all their connections", OPTIONS, async (t) => {
  const f = await smallRouter(t);
  const client = session(t, f, "a.test");
  await once(client, "connect");
  for (let count = 0; count < CONNECTIONS; count++) {
    const socket = connect(f.ports.httpPort, "127.0.0.1").on("error", () => undefined);
    t.after(() => socket.destroy());
    await once(socket, "connect").catch(() => undefined);
  }
  assert.equal((await exchange(client, { ":authority": "gzip.test", "accept-encoding": "gzip" }))?.[":status"], 200);
  await assert.rejects(f.http("gzip.test"));
});
