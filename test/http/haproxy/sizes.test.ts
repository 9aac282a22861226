// Large headers in both directions, and the window for HTTP/2 uploads.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type IncomingMessage, createServer, get } from "node:http";
import { test } from "node:test";
import { RouteConfig_Http } from "../../../proto/gen/route-specs.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { exchange, session } from "../support/http2-client.ts";
import { asTask } from "../support/option-fixture.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

const LIMITS = { maxHeaderSize: 2 ** 20 };
const LONG = "a".repeat(65_536);
const MANY = Object.fromEntries(Array.from({ length: 900 }, (_, index) => [`x-${100 + index}`, "a".repeat(64)]));

test("64 KiB of headers pass both ways, and an HTTP/2 client may send megabytes in one round trip", async (t) => {
  const f = await RouterFixture.open(t);
  const server = createServer(LIMITS, ({ headers, url }, response) =>
    response.writeHead(200, { ...headers, url }).end(),
  );
  await f.serve({
    routes: [route("a", { http: RouteConfig_Http.ALLOW })],
    endpoints: [endpoint("a", await asTask(t, server))],
    certificates: [await issued("a.test")],
  });
  const h2 = session(t, f, "a.test");
  await once(h2, "localSettings");
  for (const [name, [url, headers]] of Object.entries({
    cookie: ["/", { cookie: LONG }],
    many: ["/", MANY],
    path: [`/${LONG.slice(1)}`, {}],
    query: [`/?${LONG.slice(2)}`, {}],
  } as const)) {
    const sent = get(`http://127.0.0.1:${f.ports.httpPort}${url}`, {
      ...LIMITS,
      headers: { ...headers, host: "a.test" },
    });
    const [response] = (await once(sent, "response")) as [IncomingMessage];
    assert.partialDeepStrictEqual(
      { ...response.resume().headers },
      { ...headers, url },
      `${name}: ${response.statusCode}`,
    );
    const echoed = await exchange(h2, { ...headers, ":authority": "a.test", ":path": url });
    assert.partialDeepStrictEqual({ ...echoed }, { ...headers, url }, `${name} over HTTP/2`);
  }
  // That allows 80 MB/s at a round trip of 50 ms.
  assert.ok((h2.remoteSettings.initialWindowSize ?? 0) >= 4_000_000);
});
