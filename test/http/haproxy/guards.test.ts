// No spelling of a path avoids a guard, and harmless paths pass.

import assert from "node:assert/strict";
import { Agent } from "node:http";
import { test } from "node:test";
import { seededRandom } from "../../../proto/base/random.ts";
import { RouteResources } from "../../../proto/gen/routes.ts";
import { endpoint, route, routeAt } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { oneOf, readingsOf, respell } from "../support/generated-paths.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

const allow = ["127.0.0.9"];
const resources = RouteResources.create({ htpasswd: "ann:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=" });
/** Pairs of the open routes' host and the guarded routes' host, by the host that is requested. */
const SITES = {
  "a.test": ["a.test", "a.test"],
  "x.b.test": ["*.b.test", "x.b.test"],
  "x.c.test": ["*.c.test", "*.c.test"],
  "127.0.0.1": ["*", "*"],
} as const;
const ROUTES = [
  ...Object.values(SITES).flatMap(([open, guarded]) => [
    routeAt("app", open),
    routeAt("app", `${open}/app`, { stripPrefix: true }),
    route("app", { hosts: [guarded], path: "/v1.0/admin", allow }),
    routeAt("app", `${guarded}/v1.0/admin/public`),
    routeAt("app", `${guarded}/stats`, { exact: true, basicAuthSecret: "users" }),
  ]),
  route("app", { hosts: ["*.d.test"], allow }),
  routeAt("app", "x.d.test/v1.0/admin/public"),
  routeAt("app", "open.d.test"),
].map((entry, index) => ({ ...entry, id: `r${index}`, resources }));
const PATHS = [
  "/v1.0/admin",
  "/v1.0/admin/public/x",
  "/v1.0/admin/public/..",
  "/stats",
  "/stats/x",
  "/v1.0/x",
  "/x/stats",
];

function isGuarded(path: string): boolean {
  return /^\/v1\.0\/admin(?!\/public(\/|$))(\/|$)|^\/stats$/.test(path);
}

test("no request that reaches a task can be read as a guarded path", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const agent = new Agent({ keepAlive: true });
  t.after(() => agent.destroy());
  const table = { routes: ROUTES, endpoints: ROUTES.map(({ id }) => endpoint(id, { id, port: task.port })) };
  const status = async (host: string, path: string): Promise<number> => (await f.http(host, path, { agent })).status;
  await f.serve({ routes: [route("other")] });
  await f.serve(table);
  const random = seededRandom(1);
  const statuses = new Set<number>();
  for (let round = 0; round < 1_000; round++) {
    const host = oneOf(random, [...Object.keys(SITES), "x.d.test"]);
    const path = oneOf(random, ["", "", "/app", "/v1.0/admin/public"]) + respell(random, oneOf(random, PATHS));
    statuses.add(await status(host, path));
    const seen = task.seen.pop();
    if (seen !== undefined) assert.equal(readingsOf(seen.url).values().find(isGuarded), undefined, `${host} ${path}`);
  }
  assert.deepEqual(statuses, new Set([200, 400, 401, 403]));

  await f.serve({ ...table, config: { accessLog: true } });
  for (const host of Object.keys(SITES)) {
    for (const path of ["/a/../b", "//a", "/100%", "/a%00", "/a%3Bb%5Cc%2Fd", "/a;b//stats", "/Stats/x", "/v1x0/admin"])
      assert.equal(await status(host, path), 200, `${host} ${path}`);
    for (const path of [
      "/stats/",
      "/app/stats",
      "/.//x/stats",
      "/app/;/x/stats",
      `${"/v1.0/..".repeat(4_000)}/v1.0/admin`,
      `/${"%".repeat(32_000)}/../stats`,
    ])
      assert.equal(await status(host, path), 400, `${host} ${path.slice(0, 50)}`);
    assert.equal(await status(host, `${"/".repeat(40_000)}stats`), 414);
  }
  for (const host of ["y.b.test", "open.d.test"]) assert.equal(await status(host, "/x/../stats"), 200, host);
  assert.equal((await f.http("a.test", "/v1.0/admin/../x", { from: "127.0.0.9" })).status, 200);
  await f.serve({ ...table, routes: ROUTES.slice(0, 4), config: { accessLog: true } });
  assert.equal(await status("a.test", "/Stats"), 200);
});

test("no spelling of a path avoids a limit or maintenance", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const rateLimit = { requests: 1, periodSeconds: 3_600 };
  const routes = [
    routeAt("app", "a.test"),
    routeAt("app", "a.test/login", { rateLimit }),
    routeAt("app", "a.test/form", { bodyBytesMax: 1 }),
    { ...routeAt("app", "a.test/shop"), maintenance: true },
    routeAt("app", "b.test", { rateLimit }),
  ].map((entry, index) => ({ ...entry, id: `r${index}` }));
  const endpoints = routes.map(({ id }) => endpoint(id, { ...task, id }));
  await f.serve({ routes, endpoints, certificates: [await issued("b.test")] });
  for (const name of ["login", "form", "shop", "other"])
    for (const path of [`//${name}`, `/x/../${name}`, `/${name.replace("o", "%6f")}`])
      assert.equal((await f.http("a.test", path)).status, name === "other" ? 200 : 400, path);
  assert.equal((await f.http("b.test", "/.well-known/acme-challenge/token")).status, 200);
});
