// The number of commands for a change does not grow with the number of routes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { underLoad } from "../support/http-client.ts";
import { RouterFixture } from "../support/router-fixture.ts";

test("1,000 routes take one reload, after which a task or a route changes with a few commands", async (t) => {
  const f = await RouterFixture.open(t);
  const [task, next] = [await fakeTask(t, "task"), await fakeTask(t, "next")];
  const routes = Array.from({ length: 1_000 }, (_, index) => route(`r${index}`));
  const endpoints = routes.map(({ id }) => endpoint(id, { id, port: task.port }));
  await f.serve({ routes: routes.slice(0, 1), endpoints });
  await underLoad(
    async () => assert.equal((await f.http("r0.test", "/", { method: "POST" })).body, "task"),
    () => f.serve({ routes, endpoints }),
  );
  for (const { id } of routes) assert.equal((await f.http(`${id}.test`)).body, "task");
  assert.equal((await f.totals()).size, 1_000);
  const { current } = await f.workers();

  await f.restartDaemon();
  f.commands.length = 0;
  await f.serve({ routes, endpoints });
  await f.serve({ routes: [...routes, route("more")], endpoints: endpoints.with(999, endpoint("r999", next)) });
  assert.equal((await f.http("r999.test")).body, "next");
  const changes = f.commands.join().match(/(?:add|set|enable|disable) (?:server|map|weight)/g);
  assert.deepEqual(changes, ["add server", "enable server", "add map", "disable server"]);
  assert.equal((await f.workers()).current, current);
  assert.equal((await f.totals()).get("r500")?.requests, 1);
});
