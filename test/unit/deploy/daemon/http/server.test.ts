// Tests the Docker API's HTTP server: behaviour that real clients rely on, and limits for slow, broken and idle
// clients.

import assert from "node:assert/strict";
import { once } from "node:events";
import { Readable, Writable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { pipeline } from "node:stream/promises";
import { test } from "node:test";
import { json, stream } from "../../../../../deploy/daemon/http/server/response.ts";
import { IDLE_MAX, IDLE_MS } from "../../../../../deploy/daemon/http/server/connections.ts";
import { BODY_MS } from "../../../../../deploy/daemon/http/server/server.ts";
import type { Route } from "../../../../../deploy/daemon/http/route.ts";
import { aborted } from "../../../../../proto/base/abort.ts";
import { spinUntil } from "../../../../support/time/spin-until.ts";
import { settled } from "../../../../support/time/manual-clock.ts";
import { RawConnection } from "../../../../support/servers/raw-connection.ts";
import { served } from "./served.ts";

/** The signal of the latest waiting request. */
let waiting: AbortSignal | undefined;

async function* quiet(signal: AbortSignal): AsyncGenerator<string> {
  waiting = signal;
  await aborted(signal);
  yield "";
}

const ROUTES: Readonly<Record<string, Route>> = {
  "GET /things/{ref}": ({ ref, version }) => json({ ref, version }),
  "GET /things/{ref}/filters": ({ query }) => json(query.filters()),
  "POST /things/prune": ({ query }) => json(query.filters()),
  "POST /things": async (request) => json((await request.json()).string("Name")),
  "GET /quiet": ({ signal }) => stream(quiet(signal), {}),
  "POST /containers/quiet/attach": ({ signal }) => ({ kind: "hijack", headers: {}, talk: () => quiet(signal) }),
  "POST /containers/echo/attach": () => ({ kind: "hijack", headers: {}, talk: (input) => input }),
  "POST /exec/{ref}/start": async (request) => {
    const name = (await request.json()).string("Name");
    async function* talk(input: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array | string> {
      yield* input;
      await settled();
      yield name;
    }
    return { kind: "hijack", headers: {}, talk };
  },
};

test("routes are found under every version, and errors are JSON of exactly that type", async (t) => {
  const { api } = await served(t, ROUTES);
  assert.deepEqual(await api.ok("GET /v1.24/things/a/b%3A1"), { ref: "a/b:1", version: 24 });
  assert.deepEqual(await api.ok("GET /things/a"), { ref: "a", version: 51 });
  assert.match(await api.refusal("GET /v1.23/things/a"), /^400 client version 1.23 is too old/);
  assert.match(await api.refusal("GET /v1.53/things/a"), /^400 client version 1.53 is too new/);
  assert.match(await api.refusal("GET /things/%"), /^400 invalid path/);
  assert.equal(await api.refusal("POST /containers/other/attach"), "404 page not found");
  const { status, headers } = await api.call("PUT /things");
  assert.deepEqual([status, headers["content-type"], headers["api-version"]], [404, "application/json", "1.52"]);
});

test("a body that is declared as another type is not read as JSON", async (t) => {
  const { api } = await served(t, ROUTES);
  for (const [type, status] of [
    ["text/plain", 400],
    ["text/plain;charset=UTF-8", 200],
    ["application/jsonl", 400],
    ["Application/JSON; charset=utf-8", 200],
    ["application/x-www-form-urlencoded", 200],
  ] as const)
    assert.equal((await api.call("POST /things", {}, { "Content-Type": type })).status, status, type);
  assert.equal((await api.call("POST /things", undefined, { "Content-Type": "text/plain" })).status, 200);
});

test("filters come in two forms", async (t) => {
  const { api } = await served(t, ROUTES);
  assert.deepEqual(await api.ok('GET /things/a/filters?filters={"name":{"a":true,"b":true},"label":["x","y"]}'), [
    { key: "name", values: ["a", "b"] },
    { key: "label", values: ["x", "y"] },
  ]);
  assert.match(await api.refusal('GET /things/a/filters?filters={"name":3}'), /^400 invalid filters.name/);
});

test("a prune takes its filters from a form body before those of the query", async (t) => {
  const { api } = await served(t, ROUTES);
  const form = { "Content-Type": "application/x-www-form-urlencoded" };
  for (const [target, body] of [
    ["POST /things/prune", 'filters={"label":["a"]}'],
    ["POST /v1.44/things/prune?filters={}", "filters=%7B%22label%22:[%22a%22]%7D"],
    ['POST /things/prune?filters={"label":["a"]}', ""],
  ] as const) {
    const { text } = await api.call(target, Buffer.from(body), form);
    assert.deepEqual(JSON.parse(text), [{ key: "label", values: ["a"] }], target);
  }
});

test("a body is read as Go reads it, however much of it the query repeats", async (t) => {
  const { api } = await served(t, ROUTES);
  assert.equal(await api.ok(`POST /things?Name=${"x".repeat(500_000)}`, { nAmE: "a", Unknown: [1] }), "a");
  assert.equal(await api.ok("POST /things", Buffer.from('\uFEFF{"Name":null}\r\n')), "");
  assert.equal(await api.refusal("POST /things", { Name: 3 }), "400 invalid Name: it must be a string, not 3");
  assert.equal(await api.refusal("POST /things", Buffer.from("secret")), "400 invalid request body: invalid JSON");
});

test("rejects oversized, slow and non-HTTP requests with a message", async (t) => {
  const { api, clock } = await served(t, ROUTES);
  const sent = (text: string): RawConnection => {
    const connection = new RawConnection(api.socketPath);
    connection.socket.write(text);
    return connection;
  };
  await sent(`GET /things/${"x".repeat(2_000_000)}`).until(/ 431 [^]*larger than 1 MiB/);
  await sent("hello\r\n\r\n").until(/ 400 [^]*"message"/);
  const large = `POST /things HTTP/1.1\r\nContent-Length: 9000000\r\n\r\n${" ".repeat(9_000_000)}`;
  await sent(`${large}GET /things/next HTTP/1.1\r\n\r\n`).until(/ 413 [^]*larger than 4 MiB[^]*"next"/);
  const slow = sent("POST /things HTTP/1.1\r\nExpect: 100-continue\r\nContent-Length: 9\r\n\r\n{");
  await slow.until(/100 Continue/);
  await clock.advance(BODY_MS);
  await slow.until(/took longer than 60 s/);
});

test("input follows the body, and a client that half-closes gets the full response", async (t) => {
  const { api } = await served(t, ROUTES);
  const upgrade = "Connection: Upgrade\r\nUpgrade: tcp\r\n";
  const counted = 'Content-Length: 12\r\n\r\n{"Name":"!"}';
  const chunked = 'Transfer-Encoding: chunked\r\n\r\n2\r\n{"\r\na\r\nName":"!"}\r\n0\r\n\r\n';
  for (const [target, rest, status, body] of [
    ["POST /exec/a/start", `${upgrade}${counted}in`, 101, "in!"],
    ["POST /exec/a/start", `${upgrade}${chunked}in`, 101, "in!"],
    ["POST /exec/a/start", `${counted}in`, 200, "in!"],
    ["POST /containers/echo/attach", `${upgrade}${counted}in`, 101, "in"],
    ["POST /containers/echo/attach", `${upgrade}Transfer-Encoding: chunked\r\n\r\nin`, 101, "in"],
    ["POST /things", counted, 200, '"!"\n'],
  ] as const) {
    const connection = new RawConnection(api.socketPath);
    connection.socket.end(`${target} HTTP/1.1\r\n${rest}`);
    assert.equal(String(await connection.body()), body, rest);
    assert.ok(connection.text.startsWith(`HTTP/1.1 ${status} `), connection.text);
  }
});

test("a quiet stream sends its header immediately, never times out, and ends when its client disconnects", async (t) => {
  const { api, clock } = await served(t, ROUTES);
  for (const target of ["GET /quiet", "POST /containers/quiet/attach"]) {
    const response = await api.open(target);
    await clock.advance(2 * IDLE_MS);
    assert.equal(waiting?.aborted, false);
    response.destroy();
    await clock.advance(60_000);
    await spinUntil(() => waiting?.aborted === true && clock.pending === 0);
  }
});

test("a stalled reader blocks only its own producer", async (t) => {
  const made = { pieces: 0, hasEnded: false };
  async function* much(): AsyncGenerator<Uint8Array> {
    try {
      for (; made.pieces < 1_000; made.pieces++) yield await Promise.resolve(Buffer.alloc(1_000_000));
    } finally {
      made.hasEnded = true;
    }
  }
  const { api } = await served(t, { ...ROUTES, "GET /much": () => stream(much(), {}) });
  const response = await api.open("GET /much");
  for (let count = 0; count < 20; count++) await api.ok("GET /things/a");
  assert.ok(made.pieces < 50, `${made.pieces} pieces`);
  response.destroy();
  await spinUntil(() => made.hasEnded);
});

test("a stream that fails halfway does not look complete", async (t) => {
  async function* failing(): AsyncGenerator<string> {
    yield "half";
    await settled();
    throw new Error("the disk is gone");
  }
  const { api } = await served(t, { "GET /failing": () => stream(failing(), {}) });
  await assert.rejects(api.call("GET /failing"), { code: "ECONNRESET" });
});

test("an upload that its route abandons gets a response, and one that its client abandons ends", async (t) => {
  let outcome = "";
  const { api } = await served(t, {
    "PUT /refused": async ({ body }) => {
      await pipeline(Readable.from(body), new Writable({ write: (_piece, _form, done) => done(new Error("no tar")) }));
      return json("taken");
    },
    "PUT /taken": async ({ body }) => {
      outcome = await buffer(body).then(
        () => "whole",
        () => "broken",
      );
      return json(outcome);
    },
  });
  const [refused, broken] = [new RawConnection(api.socketPath), new RawConnection(api.socketPath)];
  const rest = `HTTP/1.1\r\nContent-Length: 3000000\r\n\r\n${"x".repeat(3_000_000)}`;
  refused.socket.write(`PUT /refused ${rest}GET /next HTTP/1.1\r\n\r\n`);
  await refused.until(/no tar[^]*page not found/);
  broken.socket.end(`PUT /taken ${rest.slice(0, 1_000)}`);
  await spinUntil(() => outcome === "broken");
});

test("idle connections block no new ones: the oldest is evicted, and all time out", async (t) => {
  const { api, clock } = await served(t, ROUTES);
  const idle: RawConnection[] = [];
  while (idle.length < IDLE_MAX) {
    const connection = new RawConnection(api.socketPath);
    await once(connection.socket, "connect");
    if (idle.push(connection) % 2 === 0) connection.socket.write("GET /things/a HTTP/1.1\r\nHalf: a hea");
    await spinUntil(() => clock.pending === idle.length);
  }
  await api.ok("GET /things/a");
  await idle[0]?.ended;
  assert.equal(idle.filter(({ socket }) => socket.destroyed).length, 1);
  await clock.advance(IDLE_MS);
  await Promise.all(idle.map(({ ended }) => ended));
});
