// What the dashboard's server passes on to the daemon for single sign-on.

import assert from "node:assert/strict";
import { once } from "node:events";
import { type IncomingMessage, type RequestOptions, request } from "node:http";
import { text } from "node:stream/consumers";
import { type TestContext, test } from "node:test";
import { SIGN_IN_FRAGMENT } from "../../../../../deploy/dashboard/api/protocol.ts";
import { SSO_PATH } from "../../../../../deploy/dashboard/api/sso.ts";
import { SSO_LIMITS, networkOf } from "../../../../../deploy/dashboard/server/http/sso.ts";
import { fakeAccess, openTestServer } from "../../../../support/servers/dashboard-server.ts";

async function open(t: TestContext) {
  const server = await openTestServer(t, { sso: ({ body }) => Promise.resolve(body) });
  const post = async (body: string, headers: object = {}, options: RequestOptions = {}): Promise<string> => {
    const sent = request(new URL(SSO_PATH, server.url), {
      method: "POST",
      agent: false,
      headers: { origin: server.url.origin, ...headers },
      ...options,
    });
    const [response] = (await once(sent.end(body), "response")) as [IncomingMessage];
    return text(response);
  };
  return { ...server, post };
}

test("only small requests from the dashboard's own page are passed on", async (t) => {
  const { post } = await open(t);
  assert.equal(await post("{}"), "{}");
  assert.match(await post("{}", { origin: "https://other.test" }), /only the dashboard's own page/);
  assert.match(await post("{}", { host: "other.test" }), /not served under this host name/);
  assert.match(await post("x".repeat(SSO_LIMITS.bodyBytes + 1)), /is larger than/);
});

test("an address that exceeds its rate affects neither other addresses nor links", async (t) => {
  const { clock, post, signIn } = await open(t);
  for (let count = 0; count < SSO_LIMITS.rate.burst; count++) assert.equal(await post("{}"), "{}");
  assert.match(await post("{}", { "x-real-ip": "192.0.2.1" }), /too many sign-in attempts/);
  assert.equal(await post("{}", {}, { localAddress: "127.0.0.2" }), "{}");
  await signIn();
  await clock.advance(1_000);
  assert.equal(await post("{}"), "{}");
});

test("IPv6 addresses count by their /64", () => {
  const addresses = ["2001:db8::1", "2001:db8::1:2:3:4", "2001::1:2:3:4:5", "::ffff:192.0.2.1"];
  assert.deepEqual(addresses.map(networkOf), ["2001:db8:0:0", "2001:db8:0:0", "2001:0:0:1", "::ffff:192.0.2.1"]);
});

test("the end of a session is reported", async (t) => {
  const { connect, dashboard } = await open(t);
  const [page, onEnd] = [await connect(), t.mock.fn()];
  page.send({ type: "hello", link: dashboard.link(fakeAccess(), undefined, onEnd).split(SIGN_IN_FRAGMENT)[1] });
  await page.next();
  assert.equal(onEnd.mock.callCount(), 0);
  page.send({ type: "sign-out" });
  await page.closed;
  assert.equal(onEnd.mock.callCount(), 1);
});
