// When the health URL fails for a router that is not draining.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { Connectivity } from "../../../agent/router/types.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { RouterFixture } from "../support/router-fixture.ts";

const FOLLOWING = { hasSession: true, isIsolated: false, hasLeader: () => Promise.resolve(true) };
const ISOLATED = { ...FOLLOWING, isIsolated: true };
const LEFT_BEHIND = { ...FOLLOWING, hasSession: false };
const NO_QUORUM = { hasSession: false, isIsolated: true, hasLeader: () => Promise.resolve(false) };

async function open(t: TestContext) {
  const f = await RouterFixture.open(t);
  const [a, b] = [await fakeTask(t, "a"), await fakeTask(t, "b")];
  const routes = ["a", "b", "empty"].map((name) => route(name, { hosts: [`${name}.test`] }));
  const table = { routes, endpoints: [endpoint("a", a), endpoint("b", b)] };
  await f.serve(table);
  const health = async (): Promise<number> => (await f.http("a.test", "/.well-known/tsswarm/health")).status;
  const after = async (checks: number, connectivity: Connectivity): Promise<number> => {
    for (let count = 0; count < checks; count++) await f.router.checkHealth(connectivity, t.signal);
    return health();
  };
  return { a, after, b, f, health, table };
}

test("a router that the cluster has left behind is unhealthy, also without a table, and still serves", async (t) => {
  const { after, f, table } = await open(t);
  await f.restartDaemon();
  assert.equal(await after(3, LEFT_BEHIND), 200);
  assert.equal(await after(1, LEFT_BEHIND), 503);
  assert.equal((await f.http("a.test")).body, "a");
  await f.restartDaemon();
  assert.equal(await after(1, LEFT_BEHIND), 503);
  assert.equal(await after(1, FOLLOWING), 200);
  await f.serve({ ...table, draining: true });
  assert.equal(await after(1, FOLLOWING), 503);
});

test("a lost quorum and a lost service leave a router healthy, but a broken network does not", async (t) => {
  const { a, after, b, f } = await open(t);
  assert.equal(await after(4, ISOLATED), 200);
  f.unreachable.add(`127.0.0.1:${a.port}`);
  assert.equal(await after(4, ISOLATED), 503);
  assert.equal(await after(4, NO_QUORUM), 200);
  f.unreachable.add(`127.0.0.1:${b.port}`);
  assert.equal(await after(4, NO_QUORUM), 503);
  assert.equal(await after(4, FOLLOWING), 200);
});

test("a router without its daemon is healthy until a request reaches no task", async (t) => {
  const { a, after, b, f, health } = await open(t);
  await after(1, FOLLOWING);
  await f.process.worker("set map state.map lease 1", t.signal);
  void b.hung().then((response) => response.writeHead(503).end());
  assert.deepEqual([(await f.http("b.test", "/hang")).status, (await f.http("empty.test")).status], [503, 503]);
  assert.equal(await health(), 200);
  a.kill();
  assert.equal((await f.http("a.test")).status, 503);
  assert.equal(await health(), 503);
  assert.equal(await after(1, FOLLOWING), 200);
});

test("a lost quorum makes a router that was left behind healthy only if it reaches every route", async (t) => {
  const { a, after, f } = await open(t);
  assert.equal(await after(4, LEFT_BEHIND), 503);
  assert.equal(await after(1, NO_QUORUM), 200);
  f.unreachable.add(`127.0.0.1:${a.port}`);
  assert.equal(await after(4, NO_QUORUM), 503);
  await after(1, FOLLOWING);
  await after(1, LEFT_BEHIND);
  assert.equal(await after(4, NO_QUORUM), 200);
});

test("without a quorum, any one of a route's many tasks keeps a router healthy", async (t) => {
  const { after, f, table } = await open(t);
  const ports = [1, 2, 3, 4, 5, 6];
  await f.serve({ ...table, endpoints: ports.map((port) => endpoint("a", { id: `t${port}`, port })) });
  for (const survivor of ports) {
    for (const port of ports) f.unreachable.add(`127.0.0.1:${port}`);
    f.unreachable.delete(`127.0.0.1:${survivor}`);
    assert.equal(await after(4, NO_QUORUM), 200);
  }
});

test("a router reports that it is failing for as long as it is cut off", async (t) => {
  const { a, after, f } = await open(t);
  f.unreachable.add(`127.0.0.1:${a.port}`);
  await after(4, ISOLATED);
  await f.untilReport(({ failing }) => failing === true);
  await after(1, FOLLOWING);
  await f.untilReport(({ failing }) => failing === false);
});
