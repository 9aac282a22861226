// HAProxy starts with the first route, recovers from crashes and ports in use, and stops with the last route.

import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { appendFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { oldWorker } from "../../../agent/router/runtime/worker.ts";
import { endpoint, route, routingTable } from "../../support/fixtures/routing-table.ts";
import { untilPasses } from "../../support/time/until-passes.ts";
import { fakeTask } from "../support/fake-task.ts";
import { occupyPort } from "../support/ports.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

test("a crashed HAProxy comes back with the run-time changes, even without the daemon", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  await f.serve({ routes: [route("other")] });
  const table = { routes: [route("a")], endpoints: [endpoint("a", task)], certificates: [await issued("a.test")] };
  await f.serve(table);
  for (const hasDaemon of [true, false]) {
    if (!hasDaemon) await f.restartDaemon();
    const { current } = await f.workers();
    assert.ok(current !== undefined);
    process.kill(current, "SIGKILL");
    await untilPasses(async () => assert.notEqual((await f.workers()).current ?? current, current));
    await untilPasses(async () => assert.equal((await f.https("a.test")).body, "task"));
    await f.serve(table);
  }
  await f.serve({ ...table, endpoints: [endpoint("a", await fakeTask(t, "next"))] });
  assert.equal((await f.https("a.test")).body, "next");
});

test("a port in use is reported and retried, and tasks are followed on the old port meanwhile", async (t) => {
  const f = await RouterFixture.open(t);
  const [first, second] = [await occupyPort(), await occupyPort()];
  const routes = [route("a")];
  const sequence = f.update({ routes, config: { httpPort: first.port } });
  const report = await f.untilReport(({ error }) => error !== "");
  assert.match(report.error, new RegExp(`^port ${first.port} is in use; .*--router-http-port`));
  assert.equal(report.failing, true);
  assert.equal(report.appliedSequence, 0);
  assert.deepEqual(f.openPorts, []);
  first.server.close();
  await f.untilReport(({ appliedSequence, error }) => appliedSequence === sequence && error === "");

  const endpoints = [endpoint("a", await fakeTask(t, "task"))];
  await f.serve({ routes, endpoints, config: { httpPort: second.port } }, /is in use/);
  assert.equal(f.reports.at(-1)?.failing, false);
  assert.equal((await f.http("a.test", "/", { port: first.port })).body, "task");
  assert.deepEqual(f.openPorts, [first.port, f.ports.httpsPort]);
  second.server.close();
  await f.untilReport(({ error }) => error === "");
  assert.equal((await f.http("a.test", "/", { port: second.port })).body, "task");
  assert.deepEqual(f.openPorts, [second.port, f.ports.httpsPort]);
});

test("after a failed reload, the old worker serves on and follows the tasks", async (t) => {
  const f = await RouterFixture.open(t);
  await f.serve({ routes: [route("a")] });
  const load = f.process.load.bind(f.process);
  f.process.load = async (signal) => {
    await appendFile(join(f.process.directory, "haproxy.cfg"), "nonsense\n");
    await load(signal);
  };
  const table = { routes: [route("a")], endpoints: [endpoint("a", await fakeTask(t, "task"))] };
  await f.serve({ ...table, config: { accessLog: true } }, /cannot reload HAProxy: .*nonsense/);
  assert.equal((await f.http("a.test")).body, "task");
  await f.serve(table);
});

test("queries to a worker that has exited do not use up the master's connections", async (t) => {
  const f = await RouterFixture.open(t);
  await f.serve({ routes: [route("a")] });
  const { current = 0 } = await f.workers();
  await f.serve({ routes: [route("a")], config: { accessLog: true } });
  await untilPasses(async () => assert.deepEqual((await f.workers()).old, []));
  for (let count = 0; count < 12; count++)
    await assert.rejects(oldWorker(f.process, current, t.signal).query(["show info", "show stat"]), {
      code: "Unavailable",
    });
  await f.serve({ routes: [route("b")] });
});

test("HAProxy stops when the router entry goes, also if it was adopted", async (t) => {
  const f = await RouterFixture.open(t);
  for (const isAdopted of [false, true]) {
    await f.serve({ routes: [route("a")] });
    if (isAdopted) await f.restartDaemon();
    assert.equal((await f.http("a.test")).status, 503);
    f.router.update({ ...routingTable({}), router: undefined });
    await untilPasses(() => assert.equal(existsSync(f.process.directory), false));
    await assert.rejects(f.http("a.test"), { code: "ECONNREFUSED" });
  }
});
