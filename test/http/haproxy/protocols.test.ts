// HTTP/2, gRPC, WebSocket and event streams, before and after a reload.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type IncomingHttpHeaders, type ServerHttp2Stream, createServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { WebSocket, WebSocketServer } from "ws";
import { RouteConfig_Protocol } from "../../../proto/gen/route-specs.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { open } from "../support/http-client.ts";
import { session } from "../support/http2-client.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

test("HTTP/2 clients reach HTTP/1.1 tasks", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  await f.serve({ routes: [route("a")], endpoints: [endpoint("a", task)], certificates: [await issued("a.test")] });
  const stream = session(t, f, "a.test").request({ ":authority": "a.test", ":path": "/x?y" });
  assert.equal(await text(stream), "task");
  assert.deepEqual(
    task.seen.map(({ headers, url }) => [url, headers.host, headers["x-forwarded-proto"]]),
    [["/x?y", "a.test", "https"]],
  );
});

test("a WebSocket over HTTP/2 reaches an HTTP/1.1 task", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  new WebSocketServer({ server: task.server }).on("connection", (socket) =>
    socket.on("error", () => undefined).send("hi"),
  );
  await f.serve({ routes: [route("a")], endpoints: [endpoint("a", task)], certificates: [await issued("a.test")] });
  const client = session(t, f, "a.test");
  await once(client, "remoteSettings");
  const headers = { ":method": "CONNECT", ":protocol": "websocket", ":path": "/", "sec-websocket-version": "13" };
  const stream = client.request({ ...headers, ":authority": "a.test" }).on("error", () => undefined);
  assert.deepEqual(await once(stream, "data"), [Buffer.from("\x81\x02hi", "latin1")]);
});

test("a gRPC call streams both ways and ends with its trailers, also if it was held across a reload", async (t) => {
  const f = await RouterFixture.open(t);
  const server = createServer().on("stream", (stream: ServerHttp2Stream) => {
    stream.respond({ "content-type": "application/grpc" }, { waitForTrailers: true });
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "5" })).pipe(stream);
  });
  await once(server.listen(0, "127.0.0.1").unref(), "listening");
  t.after(() => server.close());
  const task = { id: "task", port: (server.address() as AddressInfo).port };
  const table = { routes: [route("a", {}, { holdsRequests: true })], certificates: [await issued("a.test")] };
  const call = async (): Promise<void> => {
    const headers = { ":authority": "a.test", ":method": "POST", "content-type": "application/grpc", te: "trailers" };
    const stream = session(t, f, "a.test").request(headers);
    for (const message of ["one", "two"]) {
      stream.write(message);
      assert.equal(String(await once(stream, "data")), message);
    }
    const [trailers] = (await once(stream.end(), "trailers")) as [IncomingHttpHeaders];
    assert.equal(trailers["grpc-status"], "5");
  };
  await f.serve(table);
  const held = call();
  await f.untilReport(({ waitingServiceIds }) => waitingServiceIds.length > 0);
  const endpoints = [endpoint("a", task, { protocol: RouteConfig_Protocol.H2C })];
  await f.serve({ ...table, endpoints, config: { accessLog: true } });
  await held;
  await call();
});

test("WebSockets and event streams are unbuffered, survive reloads, and keep their task draining", async (t) => {
  const f = await RouterFixture.open(t);
  const [sockets, events] = [await fakeTask(t, "sockets"), await fakeTask(t, "events")];
  new WebSocketServer({ server: sockets.server }).on("connection", (socket) => {
    socket.on("error", () => undefined).on("message", (data) => socket.send(data));
  });
  const routes = [route("ws"), route("sse")];
  const endpoints = [endpoint("ws", sockets), endpoint("sse", events)];
  await f.serve({ routes, endpoints });
  const socket = new WebSocket(`ws://127.0.0.1:${f.ports.httpPort}`, { headers: { host: "ws.test" } });
  await once(socket, "open");
  const opening = open({ port: f.ports.httpPort, host: "sse.test", path: "/hang" });
  const source = await events.hung();
  source.writeHead(200, { "content-type": "text/event-stream" }).flushHeaders();
  const stream = await opening;
  for (const accessLog of [false, true, false]) {
    await f.serve({ routes, endpoints, config: { accessLog } });
    socket.send("ping");
    assert.equal(String((await once(socket, "message"))[0]), "ping");
    source.write("data: x\n\n");
    assert.equal(String(await once(stream, "data")), "data: x\n\n");
  }
  const { traffic } = await f.untilReport(({ intervalMs }) => intervalMs > 0);
  assert.deepEqual(traffic.map(({ open: count, taskId }) => `${taskId} ${count}`).sort(), ["events 1", "sockets 1"]);

  await f.restartDaemon();
  assert.deepEqual((await f.serve({ routes })).drainingTaskIds, ["events", "sockets"]);
  socket.close();
  await f.untilReport(({ drainingTaskIds }) => drainingTaskIds.join() === "events");
  stream.destroy();
  await f.untilReport(({ drainingTaskIds }) => drainingTaskIds.length === 0);
});
