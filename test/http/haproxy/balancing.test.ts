// How requests are spread, repeated, held and counted.

import assert from "node:assert/strict";
import { Agent } from "node:http";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { HOLD_REQUESTS_MAX } from "../../../agent/router/config/hold.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { RouterFixture } from "../support/router-fixture.ts";

test("canaries get their share for any numbers of tasks, or everything if they are alone", async (t) => {
  const f = await RouterFixture.open(t);
  const [old, next] = [await fakeTask(t, "old"), await fakeTask(t, "new")];
  const agent = new Agent({ keepAlive: true });
  t.after(() => agent.destroy());
  for (const [olds, canaries, canaryShare, expected] of [
    [1, 10, 0.01, 10],
    [30, 1, 0.5, 500],
    [3, 2, 0.05, 50],
    [0, 2, 0.05, 1_000],
    [2, 0, 0.05, 0],
    [3, 1, 0, 250],
  ] as const) {
    const endpoints = [
      ...Array.from({ length: olds }, (_, index) => endpoint("a", { id: `old${index}`, port: old.port })),
      ...Array.from({ length: canaries }, (_, index) =>
        endpoint("a", { id: `new${index}`, port: next.port }, { canary: true }),
      ),
    ];
    await f.serve({ routes: [route("a", {}, { canaryShare })], endpoints });
    const before = { old: old.seen.length, next: next.seen.length };
    for (let count = 0; count < 1_000; count++) await f.http("a.test", "/", { agent });
    const got = next.seen.length - before.next;
    assert.equal(got + old.seen.length - before.old, 1_000);
    assert.ok(Math.abs(got - expected) <= 3, `${got} instead of ${expected}`);
  }
});

test("a sticky cookie keeps a client on its task until that is withdrawn or dead", async (t) => {
  const f = await RouterFixture.open(t);
  const tasks = [await fakeTask(t, "t0"), await fakeTask(t, "t1"), await fakeTask(t, "t2")];
  const routes = [route("a", { sticky: true, path: "/app" })];
  await f.serve({ routes, endpoints: tasks.map((task) => endpoint("a", task)) });
  let cookie = "tsswarm_task=garbage";
  const settle = async (): Promise<string> => {
    const headers = (): { cookie: string } => ({ cookie: `x=y; ${cookie}; tsswarm_task=${"0".repeat(16)}` });
    const first = await f.http("a.test", "/app", { headers: headers(), method: "POST" });
    const [set = ""] = first.headers["set-cookie"] ?? [];
    assert.match(set, /^tsswarm_task=[0-9a-f]{16}; Path=\/app; HttpOnly; SameSite=Lax$/);
    cookie = set.split(";")[0] ?? "";
    for (let count = 0; count < 5; count++) {
      const again = await f.http("a.test", "/app", { headers: headers() });
      assert.deepEqual([again.body, again.headers["set-cookie"]], [first.body, undefined]);
    }
    return first.body;
  };
  const first = await settle();
  await f.serve({ routes, endpoints: tasks.map((task) => endpoint("a", task, { serving: task.id !== first })) });
  const second = await settle();
  tasks.find(({ id }) => id === second)?.kill();
  assert.deepEqual([first, second, await settle()].sort(), ["t0", "t1", "t2"]);
});

test("a refused request is repeated, but a POST that was sent is not", async (t) => {
  const f = await RouterFixture.open(t);
  const [live, dead] = [await fakeTask(t, "live"), await fakeTask(t, "dead")];
  dead.kill();
  await f.serve({ routes: [route("a")], endpoints: [endpoint("a", live), endpoint("a", dead)] });
  for (let count = 0; count < 10; count++)
    assert.equal((await f.http("a.test", "/", { method: "POST", body: "x" })).body, "live");
  assert.equal((await f.http("a.test", "/reset", { method: "POST", body: "x" })).status, 502);
  assert.equal(live.seen.length, 11);
  const refused = (await f.totals()).get("dead");
  assert.ok(refused !== undefined && refused.requests >= 5);
  assert.equal(refused.errors, refused.requests);
});

test("samples count each request, error and response time once", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const names = ["fine", "fail", "reset", "dropped", "cut", "slow"];
  const endpoints = names.map((id) => endpoint(id, { id, port: task.port }));
  const table = { routes: [...names, "none"].map((name) => route(name)), endpoints };
  await f.serve(table);
  for (let count = 0; count < 5; count++) {
    for (const name of ["fine", "fail", "reset", "none"]) await f.http(`${name}.test`, `/${name}`, { method: "POST" });
    await f.http("reset.test");
  }
  await f.http("dropped.test", "/reset");
  const cut = assert.rejects(f.http("cut.test", "/hang"));
  const broken = await task.hung();
  broken.write("x", () => void sleep(100).then(() => broken.destroy()));
  await cut;
  await f.http("cut.test");
  const slow = f.http("slow.test", "/hang");
  const response = await task.hung();
  await sleep(300);
  response.end();
  await slow;
  // A reload resets HAProxy's counters.
  await f.serve({ ...table, config: { accessLog: true } });
  await f.http("fine.test");

  const totals = await f.totals();
  const counts = [...totals].map(([id, { errors, latencyCounts, requests }]) => [
    id,
    [requests, errors, latencyCounts.reduce((sum, count) => sum + count)],
  ]);
  assert.deepEqual(Object.fromEntries(counts), {
    fine: [6, 0, 6],
    fail: [5, 5, 5],
    reset: [10, 5, 5],
    dropped: [1, 1, 0],
    cut: [2, 1, 2],
    slow: [1, 0, 1],
    "": [5, 5, 0],
  });
  assert.deepEqual(totals.get("slow")?.latencyCounts.slice(0, 6), [0, 0, 0, 0, 0, 0]);
});

test("requests are held up to a limit until a task serves, and reported before the next measurement", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const routes = [route("a", {}, { holdsRequests: true })];
  await f.serve({ routes });
  await f.untilReport(({ intervalMs }) => intervalMs > 0);
  const large = f.http("a.test", "/", { method: "POST", body: Buffer.alloc(5_000_000) });
  const report = await f.untilReport(({ waitingServiceIds }) => waitingServiceIds.length > 0);
  assert.deepEqual([report.waitingServiceIds, report.intervalMs], [["a"], 0]);

  const others = Array.from({ length: HOLD_REQUESTS_MAX }, () => f.http("a.test"));
  assert.equal((await Promise.race(others)).status, 503);
  await f.untilReport(({ traffic }) => traffic[0]?.open === HOLD_REQUESTS_MAX);
  assert.deepEqual((await f.serve({ routes, endpoints: [endpoint("a", task)] })).waitingServiceIds, []);
  const answers = await Promise.all([large, ...others]);
  assert.equal(answers.filter(({ body }) => body === "task").length, HOLD_REQUESTS_MAX);
  assert.ok(task.seen.some(({ bytes }) => bytes === 5_000_000));
});

test("a held request never reaches the route that replaces its own", async (t) => {
  const f = await RouterFixture.open(t);
  const [a, b] = [await fakeTask(t, "a"), await fakeTask(t, "b")];
  await f.serve({ routes: [route("a", {}, { holdsRequests: true })] });
  const held = f.http("a.test");
  await f.untilReport(({ waitingServiceIds }) => waitingServiceIds.length > 0);
  await f.serve({ routes: [route("other")] });
  await f.serve({ routes: [route("b")], endpoints: [endpoint("b", b)] });
  assert.equal((await f.http("b.test")).body, "b");
  const endpoints = [endpoint("a", a), endpoint("b", b)];
  await f.serve({ routes: [route("a"), route("b")], endpoints, config: { accessLog: true } });
  assert.equal((await held).body, "a");
});
