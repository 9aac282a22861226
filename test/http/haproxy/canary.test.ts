// How routers keep a visitor on one version during a traffic canary, and what they count for its judge.

import assert from "node:assert/strict";
import type { IncomingHttpHeaders, OutgoingHttpHeaders } from "node:http";
import { type TestContext, test } from "node:test";
import { RouteOptions } from "../../../proto/gen/route-specs.ts";
import { type RouteEntry, RouteResources } from "../../../proto/gen/routes.ts";
import { type TableContent, endpoint, route } from "../../support/fixtures/routing-table.ts";
import { type FakeTask, fakeTask } from "../support/fake-task.ts";
import { RouterFixture } from "../support/router-fixture.ts";

interface Site {
  readonly f: RouterFixture;
  readonly next: FakeTask;
  /** One new task and `olds` old ones, behind the routes "/", "/files" and the sticky "/cart". */
  readonly table: (entry: Partial<RouteEntry>, olds?: number) => TableContent;
}

async function openSite(t: TestContext): Promise<Site> {
  const [old, next] = [await fakeTask(t, "old"), await fakeTask(t, "new")];
  const configs = Object.entries({ a: {}, files: { path: "/files" }, cart: { path: "/cart", sticky: true } });
  const table: Site["table"] = (entry, olds = 1) => ({
    routes: configs.map(([id, config]) => route("a", config, { ...entry, id })),
    endpoints: [next, ...Array.from({ length: olds }, () => old)].map(({ port }, index) => ({
      ...endpoint("a", { id: `t${index}`, port }),
      http: { canary: index === 0, targets: configs.map(([id]) => ({ route: id, port, protocol: 0 })) },
    })),
  });
  return { f: await RouterFixture.open(t), next, table };
}

/** Keeps its cookies, and returns the version that responded. */
type Visitor = (router: RouterFixture, path: string) => Promise<string>;

function visitors(): readonly Visitor[] {
  return Array.from({ length: 20 }, () => {
    const jar = new Map<string, string>();
    return async (router, path) => {
      const { body, headers } = await router.http("a.test", path, {
        headers: { cookie: [...jar.values()].join("; ") },
      });
      for (const line of headers["set-cookie"] ?? []) jar.set(line.replace(/=.*/, ""), line.replace(/;.*/, ""));
      return body;
    };
  });
}

/** Checks that nobody sees both versions, and returns the indexes of those who see the new one. */
async function onCanary(all: readonly Visitor[], router: RouterFixture, paths: readonly string[]): Promise<number[]> {
  const found: number[] = [];
  for (const [index, visit] of all.entries()) {
    const versions = new Set<string>();
    for (const path of paths) versions.add(await visit(router, path));
    assert.match([...versions].join(), /^(old|new)$/);
    if (versions.has("new")) found.push(index);
  }
  return found;
}

test("visitors keep their version on all routes and routers, and a growing share only moves them forward", async (t) => {
  const { f, table } = await openSite(t);
  const [other, all, paths] = [await RouterFixture.open(t), visitors(), ["/", "/files/app.js", "/page"]];
  let before: readonly number[] = [];
  for (const [content, expected] of [
    [table({ canaryShare: 0.1 }, 9), 2],
    [table({ canaryShare: 0.3 }, 9), 6],
    [table({ promotedShare: 0.3 }, 9), 6],
    [table({ promotedShare: 0.3 }, 1), 10],
    [table({ promotedShare: 0.3 }, 0), 20],
  ] as const) {
    await Promise.all([f.serve(content), other.serve(content)]);
    const now = await onCanary(all, f, paths);
    assert.ok(Math.abs(now.length - expected) <= 1, `${now.length} instead of ${expected}`);
    assert.ok(before.every((index) => now.includes(index)));
    assert.deepEqual(await onCanary(all, other, ["/files"]), now);
    before = now;
  }
  const next = table({ canaryShare: 0.5 });
  await f.serve(next);
  assert.equal((await onCanary(all, f, paths)).length, 10, "the next canary");
  await f.serve({ ...next, endpoints: next.endpoints?.slice(1) ?? [] });
  assert.deepEqual(await onCanary(all, f, paths), [], "after a rollback");
  assert.equal((await f.http("a.test")).headers["set-cookie"], undefined);
});

test("a sticky task decides the version on the service's other routes, and its successor has that version", async (t) => {
  const { f, table } = await openSite(t);
  const [early, late, paths] = [visitors(), visitors(), ["/cart", "/", "/cart"]];
  const split = table({ canaryShare: 0.5 }, 2);
  await f.serve({ ...split, endpoints: split.endpoints?.slice(1) ?? [] });
  await onCanary(early, f, ["/cart"]);
  await f.serve(split);
  assert.deepEqual(await onCanary(early, f, paths), []);
  const chosen = await onCanary(late, f, paths);
  assert.equal(chosen.length, 10);
  for (const content of [table({ canaryShare: 0.5 }), table({ canaryShare: 0.9 }), table({ canaryShare: 0.1 })]) {
    await f.serve(content);
    assert.deepEqual(await onCanary(late, f, paths), chosen);
  }
});

test("shared caches may store neither a ticket nor a page of the canary, and an invalid ticket is replaced", async (t) => {
  const { f, next, table } = await openSite(t);
  const endpoints = [endpoint("a", next, { canary: true }), endpoint("a", { ...next, id: "old" })];
  await f.serve({ ...table({ canaryShare: 0.5, canaryDomain: "a.test" }), endpoints });
  const get = async (ticket: string, sent: OutgoingHttpHeaders): Promise<IncomingHttpHeaders> => {
    const answer = f.http("a.test", "/hang", { headers: { cookie: `a=b; tsswarm_canary=${ticket}` } });
    (await next.hung()).writeHead(200, sent).end();
    return (await answer).headers;
  };
  for (const [ticket, sent, cookies, expected, cdn] of [
    ["", "Public, max-age=60", 2, "private, max-age=60", undefined],
    ["-1", "s-maxage=60", 2, "private", undefined],
    ["10000", "no-store", 2, "no-store, private", undefined],
    ["x", "public, immutable", 0, "public, immutable", "max-age=9"],
    ["4999", "public", 0, "private", undefined],
    ["5000", "public", 0, "public", "max-age=9"],
  ] as const) {
    const got = await get(ticket, { "cache-control": sent, "cdn-cache-control": "max-age=9" });
    const seen = [got["set-cookie"]?.length ?? 0, got["cache-control"], got["cdn-cache-control"]];
    assert.deepEqual(seen, [cookies, expected, cdn]);
  }
  const [own, ticket = "", wide] = (await get("", { "set-cookie": "own=1" }))["set-cookie"] ?? [];
  assert.match(ticket, /^tsswarm_canary=\d+; Path=\/; HttpOnly; SameSite=Lax$/);
  assert.deepEqual([own, wide], ["own=1", `${ticket}; Domain=a.test`]);

  const options = {
    ...RouteOptions.create(),
    compress: true,
    responseHeaders: [{ name: "cache-control", value: "public" }],
  };
  await f.serve({ routes: [route("a", { options }, { canaryShare: 0.5 })], endpoints });
  const { headers } = await f.http("a.test", "/", { headers: { "accept-encoding": "gzip" } });
  assert.deepEqual([headers["set-cookie"]?.length, headers["cache-control"]], [1, "private"]);
});

test("samples count the 4xx responses of tasks, but not the router's own", async (t) => {
  const [f, task] = [await RouterFixture.open(t), await fakeTask(t, "task")];
  const options = { ...RouteOptions.create(), bodyBytesMax: 1, rateLimit: { requests: 5, periodSeconds: 3_600 } };
  const login = { options: { ...RouteOptions.create(), basicAuthSecret: "users" } };
  const resources = { ...RouteResources.create(), htpasswd: "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=" };
  const routes = [route("a", { allow: ["127.0.0.1"], options }), route("b", login, { resources })];
  await f.serve({ routes, endpoints: [endpoint("a", task), endpoint("b", { ...task, id: "b" })] });
  for (const path of ["/", "/missing", "/missing", "/fail"]) await f.http("a.test", path);
  assert.equal((await f.http("a.test", "/", { from: "127.0.0.2" })).status, 403);
  assert.equal((await f.http("a.test", "/", { method: "POST", body: "large" })).status, 413);
  assert.equal((await f.http("a.test")).status, 429);
  assert.equal((await f.http("b.test")).status, 401);
  await f.totals();
  const counts = f.reports.flatMap(({ traffic }) => traffic.map(({ clientErrors }) => clientErrors ?? Number.NaN));
  assert.equal(
    counts.reduce((sum, count) => sum + count),
    2,
  );
});
