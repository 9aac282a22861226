// Which connections the router closes when tasks are lost or removed.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { WebSocket, WebSocketServer } from "ws";
import { RouteConfig_Http } from "../../../proto/gen/route-specs.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { open } from "../support/http-client.ts";
import { exchange, session } from "../support/http2-client.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

test(
  "every worker closes its connections to lost and removed tasks, but not to draining or busy ones",
  { timeout: 60_000 },
  async (t) => {
    const f = await RouterFixture.open(t);
    const tasks = await Promise.all([
      fakeTask(t, "lost"),
      fakeTask(t, "removed"),
      fakeTask(t, "draining"),
      fakeTask(t, "busy"),
    ]);
    const [lost, removed, draining, busy] = tasks;
    const table = {
      routes: tasks.map(({ id }) => route(id, { http: RouteConfig_Http.ALLOW })),
      endpoints: tasks.map((task) => endpoint(task.id, task)),
      certificates: [await issued("lost.test")],
    };
    for (const { server } of tasks)
      new WebSocketServer({ server }).on("connection", (socket) => socket.on("error", () => undefined));
    await f.serve(table);
    const kept = Promise.all([f.http("draining.test", "/hang"), f.http("busy.test", "/hang")]);
    const slow = await Promise.all([draining.hung(), busy.hung()]);
    const closings: Promise<unknown>[] = [];
    for (const accessLog of [false, true]) {
      await f.serve({ ...table, config: { accessLog } });
      for (const { hung, id } of [lost, removed]) {
        const host = `${id}.test`;
        const socket = new WebSocket(`ws://127.0.0.1:${f.ports.httpPort}`, { headers: { host } });
        await once(socket, "open");
        const stream = open({ port: f.ports.httpPort, host, path: "/hang" });
        (await hung()).write("data: x\n\n");
        closings.push(once(socket, "close"), assert.rejects(text(await stream)));
        const post = exchange(session(t, f, "lost.test"), { ":authority": host, ":method": "POST", ":path": "/hang" });
        await hung();
        closings.push(post.then((response) => assert.equal(response?.[":status"], 502)));
      }
    }
    f.unreachable.add("127.0.0.1:9").add(`127.0.0.1:${lost.port}`).add(`127.0.0.1:${busy.port}`);
    const endpoints = [
      endpoint("lost", lost),
      endpoint("busy", busy),
      endpoint("draining", draining, { serving: false }),
    ];
    await f.serve({ ...table, endpoints, config: { accessLog: true } });
    // It fails every probe, but responds while they last.
    for (let count = 0; count < 3; count++) {
      await sleep(4_000);
      await f.http("busy.test");
    }
    await Promise.all(closings);
    await f.untilReport(({ drainingTaskIds }) => drainingTaskIds.join() === "draining");
    for (const response of slow) response.end("complete");
    for (const { body } of await kept) assert.equal(body, "complete");
  },
);

test("a daemon that has run out of file descriptors does not consider a task lost", async (t) => {
  const { port } = await fakeTask(t, "task");
  const script = `
    import { openSync } from "node:fs";
    import { mayBeReachable, probeHost } from "${import.meta.resolve("../../../agent/network/path/probe-path.ts")}";
    import { systemClock } from "${import.meta.resolve("../../../proto/base/clock.ts")}";
    const [out, probe] = [process.stdout, ["127.0.0.1:${port}", systemClock, new AbortController().signal]];
    try { for (;;) openSync("/dev/null"); } catch {}
    out.write([(await probeHost(...probe)).answered, await mayBeReachable(...probe)].join());`;
  const { stdout } = await promisify(execFile)("prlimit", ["--nofile=256", process.execPath, "-e", script]);
  assert.equal(stdout, "false,true");
});
