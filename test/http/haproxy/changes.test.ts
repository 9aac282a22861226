// Changes of tasks, routes and settings lose no request.

import assert from "node:assert/strict";
import { once } from "node:events";
import { Agent } from "node:http";
import { connect } from "node:net";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { connect as connectTls } from "node:tls";
import { RouteConfig_Http } from "../../../proto/gen/route-specs.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { untilPasses } from "../../support/time/until-passes.ts";
import { fakeTask } from "../support/fake-task.ts";
import { underLoad } from "../support/http-client.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

test("twenty updates and a daemon restart lose no POST, need no reload and leave no server behind", async (t) => {
  const f = await RouterFixture.open(t);
  const routes = [route("a")];
  let task = await fakeTask(t, "first");
  await f.serve({ routes, endpoints: [endpoint("a", task)] });
  const workers = await f.workers();
  const agent = new Agent({ keepAlive: true });
  t.after(() => agent.destroy());
  const count = await underLoad(
    async () => assert.equal((await f.http("a.test", "/", { method: "POST", body: "x", agent })).status, 200),
    async () => {
      for (let update = 0; update < 20; update++) {
        if (update === 10) await f.restartDaemon();
        const next = await fakeTask(t, `task${update}`);
        const report = await f.serve({
          routes,
          endpoints: [endpoint("a", task, { serving: false }), endpoint("a", next)],
        });
        if (report.drainingTaskIds.length > 0)
          await f.untilReport(({ drainingTaskIds }) => drainingTaskIds.length === 0);
        task.kill();
        task = next;
      }
    },
  );
  assert.ok(count >= 20);
  assert.deepEqual(await f.workers(), workers);
  await f.serve({ routes, endpoints: [endpoint("a", task)] });
  await untilPasses(async () => {
    const servers = await f.process.master(`@!${workers.current} show servers state b0`, t.signal);
    assert.deepEqual(servers.match(/(?<= a\.)\w+/g), ["task19"]);
  });
});

test("a withdrawn task is draining until its request ends, and added servers reuse connections", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const routes = [route("a")];
  await f.serve({ routes, endpoints: [endpoint("a", { id: "early", port: task.port }, { serving: false })] });
  assert.equal((await f.http("a.test")).status, 503);
  await f.serve({ routes, endpoints: [endpoint("a", { id: "early", port: task.port })] });
  assert.equal((await f.http("a.test")).status, 200);
  await f.serve({ routes, endpoints: [endpoint("a", task)] });
  let connections = 0;
  task.server.on("connection", () => connections++);
  const agent = new Agent({ keepAlive: true });
  t.after(() => agent.destroy());
  for (let count = 0; count < 30; count++) await f.http("a.test", "/", { agent });
  assert.ok(connections < 10, `${connections} connections`);

  const answer = f.http("a.test", "/hang");
  const response = await task.hung();
  for (const endpoints of [[endpoint("a", task, { serving: false })], []])
    assert.deepEqual((await f.serve({ routes, endpoints })).drainingTaskIds, ["task"]);
  response.end("late");
  await f.untilReport(({ drainingTaskIds }) => drainingTaskIds.length === 0);
  assert.equal((await answer).body, "late");
});

test("an old worker passes requests on with their scheme and client", async (t) => {
  const f = await RouterFixture.open(t);
  const [old, next] = [await fakeTask(t, "old"), await fakeTask(t, "next")];
  const table = { routes: [route("a", { http: RouteConfig_Http.ALLOW })], certificates: [await issued("a.test")] };
  await f.serve({ ...table, endpoints: [endpoint("a", old)] });
  const from = { host: "127.0.0.1", localAddress: "127.0.0.5" };
  const tls = {
    socket: connect({ ...from, port: f.ports.httpsPort }),
    servername: "a.test",
    rejectUnauthorized: false,
  };
  const sockets = { http: connect({ ...from, port: f.ports.httpPort }), https: connectTls(tls) };
  for (const socket of Object.values(sockets)) {
    socket.write("GET / HTTP/1.1\r\nHost: a.test\r\n\r\n");
    await once(socket, "readable");
  }
  await f.serve({ ...table, endpoints: [endpoint("a", old)], config: { accessLog: true } });
  await f.serve({ ...table, endpoints: [endpoint("a", next)], config: { accessLog: true } });
  assert.equal((await f.workers()).old.length, 1);
  for (const [scheme, socket] of Object.entries(sockets)) {
    socket.write("POST / HTTP/1.1\r\nHost: a.test\r\nX-Forwarded-For: 192.0.2.1\r\nContent-Length: 1\r\n\r\nx");
    assert.match(await text(socket), /old.*next/s);
    const { headers } = next.seen.at(-1) ?? {};
    assert.deepEqual([headers?.["x-forwarded-proto"], headers?.["x-forwarded-for"]], [scheme, "127.0.0.5"]);
  }
});
