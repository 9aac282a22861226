// How often a request runs if its task closes the connection without a response, and clients resend whenever they may.

import assert from "node:assert/strict";
import { Agent, createServer } from "node:http";
import { createServer as createH2cServer } from "node:http2";
import { createServer as createTlsServer } from "node:https";
import type { Server, Socket } from "node:net";
import { test } from "node:test";
import { RouteConfig_Http, RouteConfig_Protocol } from "../../../proto/gen/route-specs.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { exchange, session } from "../support/http2-client.ts";
import { asTask } from "../support/option-fixture.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

/** Resolves with the status, or with undefined if the request may be resent. */
type Client = (method: string, path: string) => Promise<unknown>;

const certificate = await issued("a.test");
const table = { routes: [route("a", { http: RouteConfig_Http.ALLOW })], certificates: [certificate] };
const SERVERS = {
  HTTP: () => createServer(),
  H2C: () => createH2cServer(),
  HTTPS: () => createTlsServer({ cert: certificate.chainPem, key: certificate.keyPem }),
};

for (const protocol of ["HTTP", "H2C", "HTTPS"] as const)
  test(`a POST to an ${protocol} task runs once, and a GET at most twice`, async (t) => {
    const f = await RouterFixture.open(t);
    const sockets = new Map<number | undefined, Socket>();
    let runs = 0;
    const server: Server = SERVERS[protocol]();
    server.on("connection", (socket) => sockets.set(socket.remotePort, socket));
    server.on("request", ({ socket, url }: { socket: Socket; url: string }, response: { end: () => void }) => {
      if (url === "/") response.end();
      else {
        runs++;
        sockets.get(socket.remotePort)?.[url.startsWith("/reset") ? "resetAndDestroy" : "destroy"]();
      }
    });
    const task = await asTask(t, server);
    await f.serve(table);
    await f.serve({ ...table, endpoints: [endpoint("a", task, { protocol: RouteConfig_Protocol[protocol] })] });

    const [agent, h2] = [new Agent({ keepAlive: true }), session(t, f, "a.test")];
    const clients: Record<string, Client> = {
      h1: async (method, path) => (await f.http("a.test", path, { agent, method }).catch(() => undefined))?.status,
      h2: async (method, path) =>
        (await exchange(h2, { ":authority": "a.test", ":method": method, ":path": path }))?.[":status"],
    };
    for (const client of Object.values(clients))
      for (let count = 0; count < 20; count++) assert.equal(await client("GET", "/"), 200);
    assert.ok(sockets.size < 10, "GET requests share connections");
    for (const [name, client] of Object.entries(clients)) {
      for (const [method, runsMax] of Object.entries({ POST: 1, PATCH: 1, GET: 2 }))
        for (const path of [`/close/${name}/${method}`, `/reset/${name}/${method}`]) {
          // Both sides of the router get several idle connections.
          await Promise.all(["GET", "GET", "GET", "GET", "POST"].map((each) => client(each, "/")));
          runs = 0;
          let status: unknown;
          for (let attempt = 0; attempt < 6; attempt++) status ??= await client(method, path);
          assert.ok(status === 502 && runs <= runsMax, `${path} ran ${runs} times, and got ${String(status)}`);
        }
    }
  });

test("a POST runs once if its response is cut off, and through an old worker", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const endpoints = [endpoint("a", task)];
  await f.serve({ ...table, endpoints });
  const [agent, h2] = [new Agent({ keepAlive: true }), session(t, f, "a.test")];
  const post = { ":authority": "a.test", ":method": "POST" };
  const head = "HTTP/1.1 200 OK\r\n";
  for (const start of [head, `${head}content-length: 9\r\n\r\nx`, `${head}transfer-encoding: chunked\r\n\r\nx\r\n`])
    for (const close of ["destroy", "resetAndDestroy"] as const) {
      const response = exchange(h2, { ...post, ":path": "/hang" });
      const { socket } = await task.hung();
      socket?.write(start, () => socket[close]());
      assert.notEqual(await response, undefined, `${start} ${close}`);
    }
  await f.http("a.test", "/", { agent });
  await f.serve({ ...table, endpoints, config: { accessLog: true } });
  await f.http("a.test");
  assert.equal((await f.workers()).old.length, 1);
  assert.equal((await f.http("a.test", "/reset", { agent, method: "POST" })).status, 502);
  assert.equal(task.seen.filter(({ url }) => url === "/reset").length, 1);
});

test("the router closes an idle connection before a task with a short keep-alive timeout does", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const closer = new Promise((resolve) => {
    task.server.once("connection", (socket) => socket.on("close", () => resolve("router")));
    task.server.once("timeout", () => resolve("task"));
  });
  task.server.keepAliveTimeout = 2_000;
  await f.serve(table);
  await f.serve({ ...table, endpoints: [endpoint("a", task)] });
  await f.http("a.test", "/", { agent: new Agent({ keepAlive: true }) });
  assert.equal(await closer, "router");
});
