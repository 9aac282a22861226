// The dashboard's WebSocket: signing in and out, and the limits on a page.

import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import { HEARTBEAT_MS, MAX_MESSAGE_BYTES, type PageMessage } from "../../../../../deploy/dashboard/api/protocol.ts";
import { SESSION_LIFETIME_MS } from "../../../../../deploy/dashboard/server/sessions.ts";
import { SOCKET_LIMITS } from "../../../../../deploy/dashboard/server/http/socket.ts";
import { fakeAccess, openTestServer } from "../../../../support/servers/dashboard-server.ts";

const VIEW = { type: "view", id: 1, name: "status", params: {} } as const satisfies PageMessage;
const CLOSE = { dropped: 1006, policy: 1008, tooLarge: 1009 } as const;
const sha256 = (text: string): string => hash("sha256", text);

test("each page gets the views of its own user", async (t) => {
  const { signIn } = await openTestServer(t);
  const pages = { ann: await signIn(fakeAccess("ann")), bob: await signIn(fakeAccess("bob")) };
  for (const [value, page] of Object.entries(pages)) {
    page.send(VIEW);
    assert.deepEqual(await page.next(), { type: "patch", id: 1, patch: [{ value }] });
  }
});

test("before the sign-in, a request, too much data or silence closes the socket", async (t) => {
  const { clock, connect } = await openTestServer(t);
  const [early, large, silent] = [await connect(), await connect(), await connect()];
  early.send(VIEW);
  assert.deepEqual([await early.next(), await early.closed], [undefined, CLOSE.policy]);
  large.socket.send(" ".repeat(SOCKET_LIMITS.bytesBeforeSignIn), { fin: false });
  assert.equal(await large.closed, CLOSE.dropped);
  await clock.advance(SOCKET_LIMITS.helloMs);
  assert.equal(await silent.closed, CLOSE.policy);
});

test("the server proves that it knows a session, and neither the challenge nor the proof signs in", async (t) => {
  const { connect, signIn } = await openTestServer(t);
  const { session } = await signIn();
  const [sessionId, proof] = [sha256(session), sha256(`${sha256(`proof:${session}`)}nonce`)];
  for (const token of [sessionId, proof]) {
    const page = await connect();
    page.send({ type: "challenge", sessionId, nonce: "nonce" });
    assert.deepEqual(await page.next(), { type: "proof", proof });
    page.send({ type: "challenge", sessionId: "unknown", nonce: "nonce" });
    assert.deepEqual(await page.next(), { type: "proof", proof: "" });
    page.send({ type: "hello", session: token });
    assert.equal((await page.next())?.type, "signed-out");
  }
});

test("signing out closes every page of the session", async (t) => {
  const { connect, signIn } = await openTestServer(t);
  const [first, second, later] = [await signIn(), await connect(), await connect()];
  second.send({ type: "hello", session: first.session });
  assert.deepEqual(await second.next(), {
    type: "welcome",
    session: first.session,
    user: "test",
    script: "/assets/main-A.js",
  });
  first.send({ type: "sign-out" });
  assert.deepEqual(
    [await second.next(), await second.next()],
    [{ type: "signed-out", reason: "you signed out" }, undefined],
  );
  later.send({ type: "hello", session: first.session });
  assert.equal((await later.next())?.type, "signed-out");
});

test("an open page is signed out when its session expires, as after a laptop's sleep", async (t) => {
  const { clock, signIn } = await openTestServer(t);
  const page = await signIn();
  const wakeAtMs = clock.now() + SESSION_LIFETIME_MS;
  t.mock.method(clock, "now", () => wakeAtMs);
  await clock.advance(HEARTBEAT_MS);
  assert.deepEqual(await page.next(), { type: "signed-out", reason: "the session expired after 12 hours" });
});

test("a page that does not answer pings is dropped", async (t) => {
  const { clock, signIn } = await openTestServer(t);
  const page = await signIn();
  page.socket.pause();
  await clock.advance((SOCKET_LIMITS.missedHeartbeats + 1) * HEARTBEAT_MS);
  assert.equal(clock.pending, 0);
  page.socket.terminate();
});

test("an invalid or oversized message closes the socket", async (t) => {
  const { signIn } = await openTestServer(t);
  const changes = [{ type: "constructor" }, { type: "hello" }, { id: 0.5 }, { params: { a: 1 } }, { atMs: 1e16 }];
  const invalid = changes.map((change) => JSON.stringify({ ...VIEW, ...change }));
  for (const data of ["{", "null", Buffer.from(JSON.stringify(VIEW)), ...invalid]) {
    const page = await signIn();
    page.socket.send(data);
    assert.deepEqual([await page.next(), await page.closed], [undefined, CLOSE.policy], String(data));
  }
  const page = await signIn();
  page.socket.send(" ".repeat(MAX_MESSAGE_BYTES + 1));
  assert.equal(await page.closed, CLOSE.tooLarge);
});
