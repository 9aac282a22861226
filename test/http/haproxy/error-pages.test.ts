// Error pages and maintenance.

import assert from "node:assert/strict";
import { once } from "node:events";
import { Agent } from "node:http";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { certificateEntry, endpoint, route } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import type { Answer } from "../support/http-client.ts";
import { session } from "../support/http2-client.ts";
import { headerList, routeWith, withPage } from "../support/option-fixture.ts";
import { RouterFixture, issued } from "../support/router-fixture.ts";

const LARGEST = "<p>Sorry</p>\n".padEnd(32 * 1_024, ".");

function assertPage({ body, headers, status }: Answer, expectedStatus: number, page: string): void {
  assert.deepEqual(
    [status, headers["content-type"], headers["cache-control"], body],
    [expectedStatus, "text/html; charset=utf-8", "no-store", page],
  );
}

test("the current page replaces the router's errors, but not the task's", async (t) => {
  const f = await RouterFixture.open(t);
  const task = await fakeTask(t, "task");
  const serve = (page: string, error?: RegExp): Promise<unknown> =>
    f.serve(
      { routes: ["a", "empty"].map((name) => route(name, {}, withPage(page))), endpoints: [endpoint("a", task)] },
      error,
    );
  await serve("first");
  const workers = await f.workers();
  assertPage(await f.http("empty.test"), 503, "first");
  const own = f.http("a.test", "/hang");
  (await task.hung()).writeHead(503).end("own");
  assert.equal((await own).body, "own");

  const waiting = f.http("a.test", "/hang", { method: "POST" });
  const response = await task.hung();
  await serve(LARGEST);
  response.destroy();
  assertPage(await waiting, 502, LARGEST);
  await f.restartDaemon();
  f.commands.length = 0;
  await serve(LARGEST);
  assert.doesNotMatch(f.commands.join(), /(?:add|set) map pages/);
  assertPage(await f.http("empty.test"), 503, LARGEST);

  await serve(`${LARGEST}.`, /error page of service a: it has more than 32768 bytes/);
  assert.equal((await f.http("a.test")).body, "task");
  assert.equal((await f.http("empty.test")).body, "no task is serving this route\n");
  task.kill();
  await serve("last");
  assertPage(await f.http("a.test"), 503, "last");
  assert.deepEqual(await f.workers(), workers);
});

test("a page has the route's headers, and leaves HTTP/1.1 and HTTP/2 connections usable", async (t) => {
  const f = await RouterFixture.open(t);
  const options = { compress: true, hsts: "max-age=1", responseHeaders: headerList({ "x-a": "b" }) };
  await f.serve({ routes: [routeWith("a", options, withPage(LARGEST))], certificates: [await issued("a.test")] });
  const [agent, client] = [new Agent({ keepAlive: true }), session(t, f, "a.test")];
  t.after(() => agent.destroy());
  for (const headers of [{}, { "accept-encoding": "gzip" }])
    for (const method of ["GET", "HEAD", "GET"]) {
      const page = method === "HEAD" ? "" : LARGEST;
      assertPage(await f.http("a.test", "/", { agent, method, headers }), 503, page);
      const stream = client.request({ ...headers, ":authority": "a.test", ":method": method });
      const expected = { ":status": 503, "x-a": "b", "strict-transport-security": "max-age=1" };
      assert.partialDeepStrictEqual((await once(stream, "response"))[0], expected);
      assert.equal(await text(stream), page);
    }
});

test("maintenance responds 503 without waking or blaming a service, and spares challenges and the health URL", async (t) => {
  const f = await RouterFixture.open(t);
  const endpoints = [endpoint("a", await fakeTask(t, "task"))];
  const certificates = [certificateEntry("a.test", { challengeToken: "t", challengeResponse: "t.p" })];
  const serve = (maintenance: boolean): Promise<unknown> => {
    const routes = [
      route("a", {}, { maintenance, ...withPage("page") }),
      route("zero", {}, { maintenance, holdsRequests: true }),
    ];
    return f.serve({ routes, endpoints, certificates });
  };
  await serve(true);
  const [page, plain] = [await f.http("a.test"), await f.http("zero.test")];
  assertPage(page, 503, "page");
  assert.deepEqual([plain.status, plain.body], [503, "this site is down for maintenance\n"]);
  assert.deepEqual([page.headers["retry-after"], plain.headers["retry-after"]], ["60", "60"]);
  assert.equal((await f.http("a.test", "/.well-known/acme-challenge/t")).body, "t.p");
  assert.equal((await f.http("a.test", "/.well-known/tsswarm/health")).status, 200);
  await serve(false);
  assert.equal((await f.http("a.test")).body, "task");
  const counted = [...(await f.totals())].filter(([, { requests }]) => requests > 0);
  assert.deepEqual(
    counted.map(([id, { errors, requests }]) => [id, requests, errors]),
    [["task", 1, 0]],
  );
  assert.deepEqual(
    f.reports.flatMap(({ waitingServiceIds }) => waitingServiceIds),
    [],
  );
});
