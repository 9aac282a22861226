// What tasks and logs learn about the client.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { untilPasses } from "../../support/time/until-passes.ts";
import { type FakeTask, fakeTask } from "../support/fake-task.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

const FORGED = {
  "x-forwarded-for": "192.0.2.1, 192.0.2.2, 127.0.0.9",
  "x-forwarded-proto": "https",
  "x-forwarded-host": "outer.test",
  "x-forwarded-prefix": "/outer",
  x_forwarded_for: "192.0.2.3",
  "x-real-ip": "192.0.2.4",
  forwarded: "for=192.0.2.5",
};

function forwarded({ seen }: FakeTask): Record<string, unknown> {
  return Object.fromEntries(Object.entries(seen.at(-1)?.headers ?? {}).filter(([name]) => /forwarded|real/.test(name)));
}

test("forwarded headers are believed only from trusted proxies", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const table = { routes: [route("a"), route("b", { allow: ["192.0.2.2"] })], endpoints: [endpoint("a", task)] };
  for (const trustedProxies of [[], ["127.0.0.8/30"]]) {
    await f.serve({ ...table, config: { trustedProxies } });
    await f.http("a.test", "/", { headers: FORGED, from: "127.0.0.2" });
    assert.deepEqual(forwarded(task), {
      "x-forwarded-for": "127.0.0.2",
      "x-real-ip": "127.0.0.2",
      "x-forwarded-proto": "http",
      "x-forwarded-host": "a.test",
      "x-forwarded-port": String(f.ports.httpPort),
    });
    assert.equal((await f.http("b.test", "/", { headers: { "x-forwarded-for": "192.0.2.2" } })).status, 403);
  }

  const endpoints = [endpoint("a", task), endpoint("b", { id: "b", port: task.port })];
  await f.serve({
    ...table,
    endpoints,
    certificates: [await issued("b.test")],
    config: { trustedProxies: ["127.0.0.8/30"] },
  });
  assert.equal((await f.http("b.test", "/", { headers: FORGED, from: "127.0.0.8" })).status, 200);
  assert.deepEqual(forwarded(task), {
    ...FORGED,
    "x-forwarded-for": "192.0.2.1, 192.0.2.2, 127.0.0.9, 127.0.0.8",
    "x-real-ip": "192.0.2.2",
  });
  const status = async (client: string): Promise<number> =>
    (await f.http("b.test", "/", { headers: { "x-forwarded-for": client }, from: "127.0.0.8" })).status;
  assert.deepEqual([await status("192.0.2.2, 192.0.2.1"), await status("::ffff:192.0.2.2")], [403, 308]);
});

test("a proxy's X-Forwarded-For becomes one line, and an invalid entry is nobody's address", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  let lines: string[] | undefined;
  task.server.on("request", ({ headersDistinct }) => (lines = headersDistinct["x-forwarded-for"]));
  const [from, certificates] = ["127.0.0.8", [await issued("a.test")]];
  const config = { trustedProxies: ["127.0.0.8/30", "fd00::/64"] };
  await f.serve({ routes: [route("a")], endpoints: [endpoint("a", task)], certificates, config });
  for (const [client, ...sent] of [
    [from],
    ["192.0.2.2", "192.0.2.1", "192.0.2.2,127.0.0.9", "[fd00::1]:80"],
    ["192.0.2.1", "192.0.2.1:4711"],
    ["192.0.2.2", '192.0.2.1, ", 192.0.2.2'],
    ...["2001:DB8::1", "[2001:db8::1]", "[2001:db8::1]:4711"].map((entry) => ["2001:db8::1", entry]),
    ...["unknown", "127.0.0.9x", "x 127.0.0.9", "127.0.0", "[::g]:1", ""].map((entry) => [
      "0.0.0.0",
      `192.0.2.1, ${entry}, 127.0.0.9`,
    ]),
  ]) {
    await f.https("a.test", "/", { from, headers: { "x-x-forwarded-for": "192.0.2.9", "X-Forwarded-For": sent } });
    assert.deepEqual([forwarded(task)["x-real-ip"], lines], [client, [[...sent, from].join(", ")]]);
  }
  const headers = { "x-forwarded-proto": "wss" };
  assert.equal((await f.http("a.test", "/", { headers })).status, 308);
  assert.equal((await f.http("a.test", "/", { from, headers })).status, 200);
  assert.equal(forwarded(task)["x-forwarded-proto"], "https");
  await f.https("a.test", "/", { from, headers: { "x-forwarded-proto": "ws" } });
  assert.equal(forwarded(task)["x-forwarded-proto"], "http");
});

test("only trusted proxies use the PROXY protocol, and their clients are not trusted", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const config = { trustedProxies: ["127.0.0.8"], proxyProtocol: true };
  const certificates = [await issued("a.test")];
  await f.serve({ routes: [route("a")], endpoints: [endpoint("a", task)], certificates, config });
  const preamble = "PROXY TCP4 192.0.2.7 192.0.2.8 1000 443\r\n";
  await f.https("a.test", "/", { preamble, from: "127.0.0.8", headers: FORGED });
  assert.equal(forwarded(task)["x-forwarded-for"], "192.0.2.7");
  assert.equal((await f.http("a.test", "/", { preamble })).status, 400);
  await assert.rejects(f.http("a.test", "/", { from: "127.0.0.8" }));
  await f.https("a.test");
  assert.equal(forwarded(task)["x-forwarded-for"], "127.0.0.1");
});

test("the access log has one JSON object for each request, only while it is on", async (t) => {
  const f = await RouterFixture.open(t);
  const table = { routes: [route("a")], endpoints: [endpoint("a", await fakeTask(t, "task"))] };
  await f.serve(table);
  await f.http("a.test", "/unlogged");
  await f.serve({ ...table, config: { accessLog: true } });
  await f.http("a.test", '/"quoted"?secret');
  await f.http("b.test");
  await f.http("a.test", "/", { preamble: "nonsense\r\n\r\n" });
  await untilPasses(async () => {
    const lines = (await readFile(join(f.process.directory, "stdout.log"), "utf8")).trim().split("\n");
    const entries = lines.map((line) => JSON.parse(line) as Record<string, unknown>);
    assert.deepEqual(entries.map(({ host, path, peer, status, task }) => [status, peer, host, path, task]).sort(), [
      [200, "127.0.0.1", "a.test", '/"quoted"', "task"],
      [400, "127.0.0.1", "-", "-", "-"],
      [404, "127.0.0.1", "b.test", "/", "-"],
    ]);
  });
});
