// The timeout and the queue limit of authentication.

import assert from "node:assert/strict";
import { test } from "node:test";
import { USERS, login } from "../../support/fixtures/htpasswd.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { authService, guardedRoute } from "../support/auth-fixture.ts";
import { fakeTask } from "../support/fake-task.ts";
import { RouterFixture } from "../support/router-fixture.ts";

test("a silent service admits nobody, and a full queue rejects only the client that filled it", async (t) => {
  const fixture = await RouterFixture.open(t);
  const [task, sso] = [await fakeTask(t, "a"), await authService(t, "s")];
  const routes = [guardedRoute({}, USERS.slow), route("sso")];
  await fixture.serve({ routes, endpoints: [endpoint("web", task), endpoint("sso", sso)] });
  const status = async (password?: string, from = "127.0.0.1"): Promise<number> =>
    (await fixture.http("web.test", "/", { headers: login("slow", password), from })).status;

  const flood = Array.from({ length: 600 }, (_, index) => status(`guess${index}`, "127.0.0.2"));
  await Promise.any(flood.map(async (guess) => assert.equal(await guess, 429)));
  assert.equal(await status(), 302);
  await fixture.restartDaemon();
  await Promise.all(flood);

  sso.handle = () => undefined;
  assert.deepEqual([await status(), sso.seen.length, task.seen], [503, 2, []]);
});
