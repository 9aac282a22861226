// Basic authentication in a real HAProxy.

import assert from "node:assert/strict";
import { readFile, readdir } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { RouteOptions } from "../../../proto/gen/route-specs.ts";
import { type RouteEntry, RouteResources } from "../../../proto/gen/routes.ts";
import { PASSWORD, USERS, login } from "../../support/fixtures/htpasswd.ts";
import { endpoint, route } from "../../support/fixtures/routing-table.ts";
import { fakeTask } from "../support/fake-task.ts";
import { underLoad } from "../support/http-client.ts";
import { RouterFixture } from "../support/router-fixture.ts";

const FILE = Object.values(USERS).join("\n");

function guarded(name: string, htpasswd: string, holdsRequests = false): RouteEntry {
  const options = { ...RouteOptions.create(), basicAuthSecret: "users" };
  return route(name, { options }, { holdsRequests, resources: { ...RouteResources.create(), htpasswd } });
}

test("basic authentication", async (t) => {
  const fixture = await RouterFixture.open(t);
  const task = await fakeTask(t, "a");
  const endpoints = [endpoint("web", task), endpoint("other", { ...task, id: "b" })];
  const serve = (htpasswd: string, error?: RegExp): Promise<unknown> => {
    const routes = [guarded("web", htpasswd), guarded("other", USERS.md5), guarded("asleep", FILE, true)];
    return fixture.serve({ routes, endpoints, config: { accessLog: true } }, error);
  };
  const status = async (
    user: string,
    password = PASSWORD,
    { from = "127.0.0.1", host = "web.test" } = {},
  ): Promise<number> => (await fixture.http(host, "/", { headers: login(user, password), from })).status;
  await serve(FILE);

  await t.test("admits each kind of hash, and passes the header on", async () => {
    for (const user of ["bcrypt", "md5", "sha1", "sha256", "zoë"]) {
      assert.deepEqual([await status(user), await status(user, `${PASSWORD}x`), await status(user)], [200, 401, 200]);
      assert.equal(task.seen.at(-1)?.headers.authorization, login(user).authorization);
    }
  });

  await t.test("challenges everything else, without waiting for a task", async () => {
    const seen = task.seen.length;
    const good = login("bcrypt").authorization;
    const wrong = [
      login("nobody"),
      login(""),
      login("bcrypt", ""),
      login("bcrypt", `${PASSWORD}\0`),
      login("bcrypt\0x"),
    ];
    const malformed = [
      [],
      "Bearer x",
      "Basic",
      "Basic !",
      "Basic YQ==",
      `Basic ${"A".repeat(8_000)}`,
      [good, good],
      `${good}, ${good}`,
    ];
    for (const value of [...wrong.map(({ authorization }) => authorization), ...malformed]) {
      const answer = await fixture.http("web.test", "/", { headers: { Authorization: value } });
      assert.equal(answer.status, 401, String(value));
      assert.match(answer.headers["www-authenticate"] ?? "", /^Basic realm=/);
    }
    assert.equal(await status("bcrypt", PASSWORD, { host: "other.test" }), 401);
    assert.equal(await status("bcrypt", "x", { host: "asleep.test" }), 401);
    assert.equal(task.seen.length, seen);
  });

  await t.test("a flood of guesses delays no other client, user or route", async () => {
    await serve([USERS.slow, ...["ann", "bob"].map((name) => USERS.sha1.replace("sha1", name))].join("\n"));
    let answered = 0;
    const flood = Array.from({ length: 60 }, (_, index) => status("slow", `guess${index}`).finally(() => answered++));
    await Promise.race(flood);
    const browser = Array.from({ length: 40 }, () => status("slow", PASSWORD, { from: "127.0.0.2" }));
    assert.deepEqual(new Set(await Promise.all([...browser, status("ann")])), new Set([200]));
    assert.equal(await status("md5", "x", { host: "other.test" }), 401);
    assert.ok(answered < 30, `${answered} guesses came first`);
    await fixture.restartDaemon();
    assert.deepEqual(new Set(await Promise.all(flood)), new Set([401, 503]));
  });

  await t.test("known logins need no daemon, and new ones need no table", async () => {
    assert.deepEqual([await status("ann"), await status("ann", "x"), await status("bob")], [200, 503, 503]);
    const connectivity = { hasSession: false, isIsolated: false, hasLeader: () => Promise.resolve(false) };
    await fixture.router.checkHealth(connectivity, t.signal);
    assert.deepEqual([await status("ann", "x"), await status("bob")], [401, 200]);
  });

  await t.test("a changed or removed password fails at once, and other users notice nothing", async () => {
    await serve(FILE);
    const before = await fixture.workers();
    await underLoad(
      async () => assert.equal(await status("md5"), 200),
      () => serve(`${USERS.md5}\nsha1:{SHA}5en6G6MezRroT3XKqkdPOmY/BfQ=`),
    );
    assert.deepEqual([await status("bcrypt"), await status("sha1"), await status("sha1", "secret")], [401, 401, 200]);
    assert.deepEqual(await fixture.workers(), before);
  });

  await t.test("a missing or invalid file admits nobody, and no password reaches the disk", async () => {
    for (const text of ["", `${USERS.md5}\nann:${PASSWORD}`]) {
      await serve(text, /invalid secret users: (it has no users|line 2)/);
      assert.equal(await status("md5"), 503);
    }
    const { directory } = fixture.process;
    for (const file of await readdir(directory, { withFileTypes: true })) {
      const text = file.isFile() ? await readFile(join(directory, file.name), "utf8") : "";
      assert.ok(!text.includes(PASSWORD) && !text.includes(login("md5").authorization.slice(6)), file.name);
    }
  });
});
