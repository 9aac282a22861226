// Compression of responses.

import assert from "node:assert/strict";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import { Agent, type OutgoingHttpHeaders, createServer } from "node:http";
import { join } from "node:path";
import { buffer, text } from "node:stream/consumers";
import { test } from "node:test";
import { createGunzip, gunzipSync } from "node:zlib";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { open } from "../support/http-client.ts";
import { session } from "../support/http2-client.ts";
import { asTask, routeWith } from "../support/option-fixture.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

const GZIP = { "accept-encoding": "br, gzip" };
const HTML = { "content-type": "text/html; charset=utf-8" };
const BODY = "<p>text</p>\n".repeat(50_000);

test("only text is compressed, for the routes and clients that request it", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const endpoints = [endpoint("a", task)];
  const coding = async (response: OutgoingHttpHeaders, headers = GZIP, status = 200): Promise<string> => {
    const opening = open({ port: f.ports.httpPort, host: "a.test", path: "/hang", headers, from: "127.0.0.5" });
    (await task.hung()).writeHead(status, response).end(BODY);
    const answer = await opening;
    const { "content-encoding": encoding = "-", vary = "-" } = answer.headers;
    const bytes = await buffer(answer);
    assert.ok(String(encoding === "gzip" ? gunzipSync(bytes) : bytes) === BODY);
    assert.partialDeepStrictEqual(task.seen.at(-1)?.headers, { ...headers, "x-forwarded-for": "127.0.0.5" });
    return `${encoding} ${vary}`;
  };
  await f.serve({ routes: [route("a"), routeWith("b", { compress: true })], endpoints });
  const workers = await f.workers();
  assert.equal(await coding(HTML), "- -");
  await f.serve({ routes: [routeWith("a", { compress: true })], endpoints });
  assert.equal(await coding(HTML), "gzip Accept-Encoding");
  assert.equal(await coding({ "content-type": "application/json", vary: "Origin" }), "gzip Origin, Accept-Encoding");
  for (const accepted of ["br", "gzip;q=0"])
    assert.equal(await coding(HTML, { "accept-encoding": accepted }), "- Accept-Encoding");
  assert.equal(await coding(HTML, GZIP, 206), "- Accept-Encoding");
  assert.equal(await coding({ ...HTML, "content-encoding": "br" }), "br Accept-Encoding");
  for (const type of ["image/png", "text/event-stream", "application/grpc"])
    assert.equal(await coding({ "content-type": type }), "- -");
  assert.deepEqual(await f.workers(), workers);
});

test("a compressed stream arrives piece by piece across a reload, and fails if its task does", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const table = { routes: [routeWith("a", { compress: true })], endpoints: [endpoint("a", task)] };
  await f.serve(table);
  const opening = open({ port: f.ports.httpPort, host: "a.test", path: "/hang", headers: GZIP });
  const source = await task.hung();
  source.writeHead(200, HTML).flushHeaders();
  const response = await opening;
  const pieces = response.pipe(createGunzip());
  for (const accessLog of [false, true]) {
    await f.serve({ ...table, config: { accessLog } });
    source.write("piece");
    assert.equal(String(await once(pieces, "data")), "piece");
  }
  source.destroy();
  await assert.rejects(once(response, "end"), { code: "ECONNRESET" });
});

test("a response in HTTP/1.0 without a length is compressed", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  await f.serve({ routes: [routeWith("a", { compress: true })], endpoints: [endpoint("a", task)] });
  const opening = open({ port: f.ports.httpPort, host: "a.test", path: "/hang", headers: GZIP });
  (await task.hung()).socket?.end(`HTTP/1.0 200 OK\r\ncontent-type: text/html\r\n\r\n${BODY}`);
  assert.ok(String(gunzipSync(await buffer(await opening))) === BODY);
});

test("a GET through the filter is repeated once if its task closes a reused connection", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  await f.serve({ routes: [routeWith("a", { compress: true })], endpoints: [endpoint("a", task)] });
  let runs = 1;
  // HAProxy may also choose a new connection.
  for (let client = 2; client < 30 && runs === 1; client++) {
    for (const path of ["/", "/reset"]) await f.http("a.test", path, { headers: GZIP, from: `127.0.0.${client}` });
    runs = task.seen.splice(0).length - 1;
  }
  assert.equal(runs, 2);
});

test("a connection stays usable after an early response to an upload", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await asTask(
    t,
    createServer((_, response) => response.writeHead(403).end("no")),
  );
  await f.serve({ routes: [routeWith("a", { compress: true })], endpoints: [endpoint("a", task)] });
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  t.after(() => agent.destroy());
  const upload = { agent, method: "POST", body: BODY.repeat(5), headers: { ...GZIP, "transfer-encoding": "chunked" } };
  for (let count = 0; count < 15; count++) assert.equal((await f.http("a.test", "/", upload)).status, 403);
});

test("an unread response does not block the other streams of its connection", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const routes = [routeWith("a", { compress: true })];
  await f.serve({ routes, endpoints: [endpoint("a", task)], certificates: [await issued("a.test")] });
  const client = session(t, f, "a.test");
  const headers = { ...GZIP, ":authority": "a.test" };
  const unread = client.request({ ...headers, ":path": "/hang" }).on("error", () => undefined);
  (await task.hung()).end(Buffer.alloc(8_000_000));
  await once(unread, "response");
  for (let count = 0; count < 20; count++)
    assert.equal(await text(client.request(headers, { signal: AbortSignal.timeout(30_000) })), "task");
});

test("a request through the filters runs, counts and is logged once", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  await f.serve({
    config: { accessLog: true },
    routes: [routeWith("a", { compress: true, bodyBytesMax: 10, rateLimit: { requests: 4, periodSeconds: 3_600 } })],
    endpoints: [endpoint("a", task)],
    certificates: [await issued("a.test")],
  });
  const client = session(t, f, "a.test");
  const headers = { ...GZIP, ":authority": "a.test", ":method": "POST" };
  const post = (path: string): NodeJS.ReadableStream => client.request({ ...headers, ":path": path }).end("body");
  const compressed = post("/hang");
  (await task.hung()).writeHead(200, HTML).end(BODY);
  assert.ok(String(gunzipSync(await buffer(compressed))) === BODY);
  assert.equal(task.seen[0]?.headers["x-forwarded-proto"], "https");
  for (const path of ["/", "/reset", "/", "/"]) await text(post(path));
  assert.deepEqual([(await f.totals()).get("task")?.requests, task.seen.length], [4, 4]);
  const log = await readFile(join(f.process.directory, "stdout.log"), "utf8");
  assert.deepEqual(log.match(/(?<="status":)\d+/g)?.toSorted(), ["200", "200", "200", "429", "502"]);
});
