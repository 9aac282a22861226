// Request headers, response headers and HSTS, and that the text of options stays text.

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { CONFIG_FILE } from "../../../agent/router/config/config-file.ts";
import { seededRandom } from "../../../proto/base/random.ts";
import { RouteOptions } from "../../../proto/gen/route-specs.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { headerList, routeWith, withPage } from "../support/option-fixture.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

const HSTS = "strict-transport-security";
const PIECES = [
  ...Array.from(" \t;,:#\\'\"$%{}()[]<>@é€"),
  "%[src]",
  "%ci",
  "$HOME",
  "\\n",
  "\\x41",
  " <<",
  "; help",
  "%1",
];

test("headers are replaced and removed, and the router keeps its own", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const options = {
    ...RouteOptions.create(),
    requestHeaders: headerList({ "x-role": "guest", "x-debug": "", "x-forwarded-proto": "https" }),
    responseHeaders: headerList({ "cache-control": "max-age=9", "x-frame-options": "DENY", "set-cookie": "" }),
  };
  const routes = [route("a", { options, sticky: true }), route("empty", { options })];
  await f.serve({ routes, endpoints: [endpoint("a", task)] });
  const answer = f.http("a.test", "/hang", { headers: { "X-Role": ["a", "b"], X_Role: "c", "x-debug": "1" } });
  (await task.hung()).writeHead(200, { "Cache-Control": ["a", "b"], "set-cookie": "a=b" }).end();
  assert.deepEqual(
    ["x-role", "x_role", "x-debug", "x-forwarded-proto"].map((name) => task.seen[0]?.headers[name]),
    ["guest", undefined, undefined, "https"],
  );
  const { headers } = await answer;
  assert.equal(headers["cache-control"], "max-age=9");
  assert.match(String(headers["set-cookie"]), /^tsswarm_task=[^,]+$/);
  for (const own of [await f.http("empty.test"), await f.http("a.test", "/reset", { method: "POST" })])
    assert.match([own.headers["cache-control"], own.headers["x-frame-options"]].join(), /^no-(?:store|cache),DENY$/);
});

test("the largest headers are added to messages whose bodies fill the buffers", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const [value, body] = ["v".repeat(7_999), Buffer.alloc(500_000)];
  const list = headerList({ x: value });
  const routes = [routeWith("a", { requestHeaders: list, responseHeaders: list }, { holdsRequests: true })];
  await f.serve({ routes });
  const [hung, answer] = [task.hung(), f.http("a.test", "/hang", { method: "POST", body })];
  await f.untilReport(({ waitingServiceIds }) => waitingServiceIds.length > 0);
  await f.serve({ routes, endpoints: [endpoint("a", task)] });
  (await hung).end(body);
  assert.deepEqual([(await answer).headers["x"] === value, task.seen[0]?.headers["x"] === value], [true, true]);
});

test("HSTS is on every response of the route over HTTPS, and on none over HTTP", async (t) => {
  const f = await RouterFixture.open(t);
  const hsts = "max-age=60; includeSubDomains";
  const options = { ...RouteOptions.create(), hsts };
  await f.serve({
    config: { trustedProxies: ["127.0.0.2/32"] },
    routes: [
      routeWith("a", options),
      routeWith("empty", options),
      routeWith("moved", { hsts, redirect: { location: "https://a.test", status: 301 } }),
      route("closed", { options, allow: ["10.0.0.0/8"] }),
      route("plain"),
    ],
    endpoints: [endpoint("a", await fakeTask(t, "task"))],
    certificates: [await issued("a.test")],
  });
  assert.equal((await f.https("a.test")).headers[HSTS], hsts);
  const forged = { headers: { "x-forwarded-proto": "https" } };
  for (const [name, status] of Object.entries({ a: 200, empty: 503, closed: 403, plain: 503, moved: 301 })) {
    const answer = await f.http(`${name}.test`, "/", { ...forged, from: "127.0.0.2" });
    assert.deepEqual([answer.status, answer.headers[HSTS]], [status, name === "plain" ? undefined : hsts]);
    assert.equal((await f.http(`${name}.test`, "/", forged)).headers[HSTS], undefined);
  }
});

test("generated text arrives verbatim, from commands and from files", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const random = seededRandom(1);
  const generate = (pieces: readonly string[]): string =>
    `x${Array.from({ length: 12 }, () => pieces[random.int(0, pieces.length)]).join("")}x`;
  const cases = Array.from({ length: 30 }, (_, index) => ({
    id: `r${index}`,
    name: generate(Array.from("!#$%&'*+.^_`|~-")),
    value: generate(PIECES),
    page: generate([...PIECES, "\n", "\r\n", "\n\n"]),
  }));
  const endpoints = cases.map(({ id }) => endpoint(id, { id, port: task.port }));
  const config = { trustedProxies: ["127.0.0.1/32"] };
  const configFile = (): Promise<string> => readFile(join(f.process.directory, CONFIG_FILE), "utf8");
  await f.serve({ config, endpoints, routes: cases.map(({ id }) => route(id)) });
  const before = await configFile();
  const routes = cases.map(({ id, name, page, value }) =>
    routeWith(
      id,
      { requestHeaders: [{ name, value }], responseHeaders: [{ name, value }], hsts: value },
      withPage(page),
    ),
  );
  for (const accessLog of [false, true]) {
    await f.serve({ config: { ...config, accessLog }, endpoints, routes });
    if (!accessLog) assert.equal(await configFile(), before);
    for (const { id, name, page, value } of cases) {
      const { headers } = await f.http(`${id}.test`, "/", { headers: { "x-forwarded-proto": "https" } });
      for (const received of [task.seen.at(-1)?.headers[name], headers[name], headers[HSTS]])
        assert.equal(Buffer.from(String(received), "latin1").toString(), value);
      assert.equal((await f.http(`${id}.test`, "/reset", { method: "POST" })).body, page);
    }
  }
});
