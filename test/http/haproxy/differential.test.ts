// A task sees the same generated requests through a router as it does directly, apart from the forwarded headers.

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { once } from "node:events";
import * as http from "node:http";
import * as http2 from "node:http2";
import type { AddressInfo } from "node:net";
import type { Readable, Writable } from "node:stream";
import { buffer, text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { type Random, seededRandom } from "../../../proto/base/random.ts";
import { RouteConfig_Protocol } from "../../../proto/gen/route-specs.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { oneOf, respell } from "../support/generated-paths.ts";
import { RouterFixture } from "../support/router-fixture.ts";

const WITHOUT_BODY = ["GET", "DELETE", "OPTIONS"];
const METHODS = [...WITHOUT_BODY, "POST", "PUT", "PATCH", "PROPFIND", "MKCOL", "MOVE", "REPORT"];
const PATHS = ["/", "/a/b/c", "/remote.php/dav/.hidden", "/../..", "/.well-known/acme-challenge/token"];
const QUERIES = ["", "", "?", "?a=1&a=2", "?%zz=%00;+", "?/../?[]={}|^"];
const NAMES = ["accept", "accept-encoding", "cache-control", "destination", "x_under", "x-a.b"];
const VALUES = ["gzip", "", 'a, "b,c";q=0.5', "a \t b", "%[src] $HOME \\", "caf\u00e9", "x".repeat(1_500)];
const PER_HOP = /^(?::.*|host|connection|transfer-encoding|x-real-ip|x-forwarded-(?:for|host|port|proto))$/;

interface Generated {
  readonly host: string;
  readonly method: string;
  readonly path: string;
  readonly headers: http.OutgoingHttpHeaders;
  readonly chunks: readonly Uint8Array[];
}

/** Resolves with the response's body. */
type Client = (request: Generated) => Promise<string>;

function generate(random: Random, host: string): Generated {
  const some = <T>(make: () => T): T[] => Array.from({ length: random.int(1, 4) }, make);
  const method = oneOf(random, METHODS);
  const chunk = (): Buffer => Buffer.alloc(oneOf(random, [1, 100, 16_384, 100_000]), random.bytes(31));
  const chunks = WITHOUT_BODY.includes(method) ? [] : some(chunk);
  const headers = {
    ...Object.fromEntries(some(() => [oneOf(random, NAMES), some(() => oneOf(random, VALUES))] as const)),
    ...oneOf(random, [{}, { cookie: "a=1; b=2", authorization: "Bearer x" }]),
    ...(chunks.length > 0 && oneOf(random, [{}, { "content-length": Buffer.concat(chunks).length }])),
  };
  return { host, method, path: respell(random, oneOf(random, PATHS)) + oneOf(random, QUERIES), headers, chunks };
}

/** Responds with what it saw. */
function describe(request: http.IncomingMessage | http2.Http2ServerRequest, response: Writable): void {
  const { headers, method, rawHeaders, url } = request;
  const lines = rawHeaders.flatMap((name, index) =>
    index % 2 === 1 || PER_HOP.test(name.toLowerCase()) ? [] : [[name, rawHeaders[index + 1]] as const],
  );
  lines.sort(([a], [b]) => a.localeCompare(b));
  const seen = { method, url, scheme: headers[":scheme"], host: headers[":authority"] ?? headers.host, lines };
  void buffer(request).then(
    (body) => response.end(JSON.stringify({ ...seen, body: hash("sha256", body) }, undefined, 1)),
    () => response.destroy(),
  );
}

function http1Client(t: TestContext, port: number): Client {
  const agent = new http.Agent({ keepAlive: true });
  t.after(() => agent.destroy());
  return async ({ chunks, headers, host, method, path }) => {
    const sent = http.request({ agent, host: "127.0.0.1", port, method, path, headers: { ...headers, host } });
    for (const chunk of chunks) sent.write(chunk);
    const [response] = (await once(sent.end(), "response")) as [Readable];
    return text(response);
  };
}

function http2Client(t: TestContext, origin: string): Client {
  const session = http2.connect(origin, { rejectUnauthorized: false });
  // An open stream reports the error too.
  session.on("error", () => undefined);
  t.after(() => session.destroy());
  return ({ chunks, headers, host, method, path }) => {
    const all = { ...headers, ":authority": host, ":method": method, ":path": path };
    const stream = session.request(all, { endStream: chunks.length === 0 });
    for (const chunk of chunks) stream.write(chunk);
    return text(stream.end());
  };
}

for (const protocol of [RouteConfig_Protocol.HTTP, RouteConfig_Protocol.H2C]) {
  const isH2c = protocol === RouteConfig_Protocol.H2C;
  test(`generated requests reach an ${isH2c ? "h2c" : "HTTP/1.1"} task unchanged`, async (t) => {
    const f = await RouterFixture.open(t);
    const server = isH2c ? http2.createServer(describe) : http.createServer({ keepAliveTimeout: 60_000 }, describe);
    await once(server.listen(0, "127.0.0.1"), "listening");
    t.after(() => void server.close());
    const { port } = server.address() as AddressInfo;
    const routes = [
      route("plain", { hosts: ["plain.test", "*.wild.test", "mixed.test"], protocol }),
      route("admin", { hosts: ["mixed.test"], path: "/admin", allow: ["127.0.0.9"], protocol }),
      route("allowed", { allow: ["127.0.0.1"], protocol }),
      route("default", { hosts: ["*"], protocol }),
    ];
    await f.serve({ routes, endpoints: routes.map(({ id }) => endpoint(id, { id, port }, { protocol })) });
    const direct = isH2c ? http2Client(t, `http://127.0.0.1:${port}`) : http1Client(t, port);
    const overHttp1 = http1Client(t, f.ports.httpPort);
    const overHttp2 = http2Client(t, `https://127.0.0.1:${f.ports.httpsPort}`);
    const hosts = ["plain.test", "Plain.test.:8080", "x.wild.test", "mixed.test", "allowed.test", "[::1]"];
    const random = seededRandom(protocol);
    for (let round = 0; round < 150; round++) {
      const request = generate(random, oneOf(random, hosts));
      const expected = await direct(request);
      assert.match(expected, /"body"/);
      for (const client of [overHttp1, overHttp2]) assert.equal(await client(request), expected);
    }
    for (const host of hosts) {
      const request = { host, method: "OPTIONS", path: "*", headers: {}, chunks: [] };
      assert.equal(await overHttp1(request), await direct(request));
      // HAProxy's HTTP/2 parser may replace the asterisk before any rule sees it.
      assert.match(await overHttp2(request), /"url": "[*/]"/);
    }
  });
}
