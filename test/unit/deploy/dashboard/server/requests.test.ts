// The dashboard's HTTP responses, and its checks of Host and Origin.

import assert from "node:assert/strict";
import { type IncomingMessage, type RequestOptions, request } from "node:http";
import { Socket } from "node:net";
import { buffer, text } from "node:stream/consumers";
import { test } from "node:test";
import { brotliDecompressSync, gunzipSync } from "node:zlib";
import { ANONYMOUS_LIMITS, Connections } from "../../../../../deploy/dashboard/server/http/connections.ts";
import { Origins } from "../../../../../deploy/dashboard/server/http/origins.ts";
import { PAGE, fakeAccess, openTestServer } from "../../../../support/servers/dashboard-server.ts";

const UPGRADE = {
  connection: "upgrade",
  upgrade: "websocket",
  "sec-websocket-version": "13",
  "sec-websocket-key": "dGhlIHNhbXBsZSBub25jZQ==",
};

function send(url: URL, options: RequestOptions = {}): Promise<IncomingMessage> {
  return new Promise((resolve, reject) => {
    request(url, { agent: false, ...options }, resolve)
      .on("upgrade", resolve)
      .on("error", reject)
      .end();
  });
}

test("every response has the strict policy, and none sets a cookie or allows another origin", async (t) => {
  const { url } = await openTestServer(t);
  const cases: readonly (readonly [RequestOptions, number])[] = [
    [{ path: "/services/web?at=1" }, 200],
    [{ path: "/assets/main-A.js", method: "HEAD" }, 200],
    [{ path: "/assets/main-A.js.map" }, 404],
    [{ path: "/assets/../index.html" }, 404],
    [{ method: "POST" }, 405],
    [{ headers: { host: "other.example" } }, 421],
    [{ path: "/socket", headers: UPGRADE }, 403],
  ];
  for (const [options, status] of cases) {
    const { headers, statusCode } = await send(url, options);
    assert.equal(statusCode, status, JSON.stringify(options));
    const policy = String(headers["content-security-policy"]);
    for (const name of ["default-src", "frame-ancestors", "base-uri", "form-action", "trusted-types"])
      assert.ok(policy.includes(`${name} 'none'`), name);
    assert.deepEqual(new Set(policy.match(/(?<=[^;] )[^; ]+/g)), new Set(["'none'", "'self'", "'script'"]));
    assert.equal(headers["x-content-type-options"], "nosniff");
    assert.doesNotMatch(Object.keys(headers).join(), /cookie|access-control/);
  }
});

test("files are compressed and cached, and the page is never cached", async (t) => {
  const { url } = await openTestServer(t);
  const page = await send(url);
  assert.deepEqual([page.headers["cache-control"], await text(page)], ["no-store", PAGE]);
  for (const [accepted, decode] of [
    ["gzip, br", brotliDecompressSync],
    ["gzip, br;q=0", gunzipSync],
  ] as const) {
    const response = await send(url, { path: "/assets/main-A.js", headers: { "accept-encoding": accepted } });
    assert.match(String(response.headers["cache-control"]), /immutable/);
    assert.equal(decode(await buffer(response)).toString(), "script");
  }
});

test("a WebSocket needs an allowed Host, and the Origin of exactly that host and port", async (t) => {
  const { url } = await openTestServer(t);
  for (const [host, origin, status] of [
    [url.host, url.origin, 101],
    ["localhost:1", "http://localhost:1", 101],
    [url.host, "http://127.0.0.1:1", 403],
    [url.host, `http://localhost:${url.port}`, 403],
    [url.host, `https://${url.host}`, 403],
    [url.host, "https://other.example", 403],
    [url.host, "null", 403],
    [`other.example:${url.port}`, `http://other.example:${url.port}`, 421],
  ] as const) {
    const response = await send(url, { path: "/socket", headers: { ...UPGRADE, host, origin } });
    assert.equal(response.statusCode, status, `${host} from ${origin}`);
  }
});

test("a WebSocket handshake with a body is rejected, because the body would bypass the limits", async (t) => {
  const { url } = await openTestServer(t);
  for (const [body, status] of [
    [{ "content-length": "0" }, 101],
    [{ "content-length": "99999999" }, 400],
    [{ "transfer-encoding": "chunked" }, 400],
  ] as const) {
    const response = await send(url, { path: "/socket", headers: { ...UPGRADE, origin: url.origin, ...body } });
    assert.equal(response.statusCode, status, JSON.stringify(body));
  }
});

test("the allowed hosts are the configured ones and loopback", () => {
  const origins = new Origins("https:", ["https://m1.example", "https://[fd00::1]:7443"]);
  for (const host of ["m1.example", "[fd00::1]:7443", "localhost:9", "127.0.0.2:9", "[::1]:9"])
    assert.equal(origins.ofHost(host), `https://${host}`);
  assert.equal(origins.ofHost("M1.example:443"), "https://m1.example");
  const others = ["", "m1.example:7443", "a.m1.example", "a@m1.example", "localhost.example", "127.0.0.1.example"];
  for (const host of [...others, "0.0.0.0", undefined]) assert.equal(origins.ofHost(host), undefined, host);
});

test("the server rejects plain HTTP beyond loopback, a bad certificate, and a link to another site", async (t) => {
  await assert.rejects(openTestServer(t, { listen: { host: "0.0.0.0", port: 0 } }), /without TLS/);
  await assert.rejects(openTestServer(t, { tls: { cert: "a", key: "b" } }), /invalid certificate or key/);
  const { dashboard } = await openTestServer(t);
  assert.throws(() => dashboard.link(fakeAccess(), "https://other.example"), /not served at/);
});

test("too many connections close the oldest that has not signed in, from the same address if possible", () => {
  const connections = new Connections();
  const sockets: Socket[] = [];
  const add = (remoteAddress: string): Socket => {
    const peer = { remoteAddress: { value: remoteAddress }, remotePort: { value: sockets.length } };
    const socket = Object.defineProperties(new Socket(), peer);
    sockets.push(socket);
    connections.add(socket);
    return socket;
  };
  const closed = (): readonly number[] => sockets.flatMap((socket, index) => (socket.destroyed ? [index] : []));
  connections.signedIn(add("a"));
  add("b");
  for (let count = 0; count <= ANONYMOUS_LIMITS.perAddress; count++) add("a");
  assert.deepEqual(closed(), [2]);
  for (let count = 0; count < ANONYMOUS_LIMITS.total - ANONYMOUS_LIMITS.perAddress; count++) add(String(count));
  assert.deepEqual(closed(), [1, 2]);
});
