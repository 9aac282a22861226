// Runs the actions on users against the real handlers, and compares their effects with those of their commands.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import type { DaemonClient } from "../../../../../deploy/client/client.ts";
import type { Action } from "../../../../../deploy/dashboard/api/actions.ts";
import type { UserSettings } from "../../../../../deploy/dashboard/api/users.ts";
import { serveAction } from "../../../../../deploy/dashboard/server/actions/serve.ts";
import { settingsOf } from "../../../../../deploy/dashboard/server/views/users/settings.ts";
import { UserAuthority } from "../../../../../manager/mechanisms/ca/user-authority.ts";
import { createControl } from "../../../../../manager/control/create-control.ts";
import { unavailable } from "../../../../../proto/base/errors.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { SsoStatus } from "../../../../../proto/gen/sso.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { clientOf } from "../../../../support/clusters/network-control.ts";
import { addCluster, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";

async function open() {
  const sources = { clock: new ManualClock(Date.now()), random: seededRandom(1) };
  const store = memoryStore(sources.clock);
  await addCluster(store);
  const control = {
    ...clientOf(
      createControl({
        ...leaderDefaults(),
        ...sources,
        store,
        userAuthority: new UserAuthority(sources),
        members: () => [],
        rotateTokens: (rootCa) => rootCa,
        streams: { connect: () => assert.fail("users need no streams") },
      }),
    ),
  };
  const client = { control: () => Promise.resolve(control) } as DaemonClient;
  const serve = (action: Action, token = "", typedName = "") =>
    Array.fromAsync(
      serveAction(
        { client, env: undefined, signal: new AbortController().signal },
        { action: JSON.stringify(action), token, typedName },
      ),
    );
  const plan = async (action: Action) => {
    const [shown, planned] = await serve(action);
    assert.ok(shown?.type === "command" && planned?.type === "plan", JSON.stringify([shown, planned]));
    return { ...planned.plan, command: shown.command };
  };
  const run = async (action: Action) => JSON.stringify(await serve(action, (await plan(action)).token, "ci"));
  const shell = async (line: string) => {
    const words = execFileSync("sh", ["-c", `tsswarm() { printf '%s\\0' "$@"; }; ${line}`], { encoding: "utf8" });
    const { code, err } = await runCommand(words.split("\0").slice(0, -1), { control });
    assert.equal(code, 0, err);
  };
  const user = (name: string) => store.view().users.byName(name)[0] ?? assert.fail(`no user ${name}`);
  const edit = (name: string, change: UserSettings): Action => {
    const before = settingsOf(user(name).spec);
    return { kind: "user-update", user: name, before, after: { ...before, ...change } };
  };
  const stored = () =>
    store
      .view()
      .users.all()
      .map(({ credentials, spec, suspended }) => [spec, suspended, credentials.length]);
  return { control, edit, plan, run, serve, shell, stored, user };
}

const create = (user: string, after: UserSettings): Action => ({ kind: "user-create", user, before: {}, after });
const DEPLOYER = {
  role: "deployer",
  stack: "shop\n pr-* \n",
  allow: "port=80/tcp",
  "limit-replicas": "4",
  "limit-cpu": "0.5",
  "limit-memory": "1234567891",
  "limit-volume-size": "2G",
  "limit-backups": "7",
  "limit-builds": "3",
  "exclude-managers": "on",
};

test("each action has the effect of its command, and sends no key to the page", async () => {
  const [page, cli] = [await open(), await open()];
  const compare = async (action: Action) => {
    const before = page.stored();
    await cli.shell((await page.plan(action)).command);
    assert.deepEqual(page.stored(), before);
    assert.doesNotMatch(await page.run(action), /PRIVATE KEY|"error"/);
    assert.notDeepEqual(page.stored(), before);
    assert.deepEqual(page.stored(), cli.stored());
  };
  await compare(create("ci", { ...DEPLOYER, sso: "group=ci" }));
  await compare(create("team", { ...DEPLOYER, role: "viewer", sso: "group=Ann's $team, too\nemail=A@example.com" }));
  await compare(page.edit("team", { sso: "group=other", role: "deployer", stack: "blog" }));
  await compare(page.edit("ci", { stack: "shop\nblog", allow: "", "limit-cpu": "", "limit-backups": "9" }));
  await compare(page.edit("ci", { "exclude-managers": "", "require-userns": "" }));
  await compare(page.edit("ci", { "require-userns": "on" }));
  await compare(create("plain", { ...DEPLOYER, "require-userns": "off", sso: "group=plain" }));
  assert.deepEqual(
    [page.user("team").spec.limits.requireUserns, page.user("plain").spec.limits.requireUserns],
    [true, false],
  );
  await compare(page.edit("ci", { role: "admin" }));
  for (const kind of ["user-suspend", "user-resume", "user-remove"] as const) await compare({ kind, user: "ci" });
});

test("a form neither restores access that was revoked meanwhile, nor rounds a quota", async () => {
  const { edit, plan, run, serve, shell, user } = await open();
  await run(create("ci", DEPLOYER));
  const action = edit("ci", { allow: "port=80\nport=81" });
  const { token } = await plan(action);
  await shell("tsswarm user update --allow-rm port=80 ci");
  assert.equal((await serve(action, token)).at(-1)?.type, "plan");
  await run(action);
  const { allow, limits } = user("ci").spec;
  assert.deepEqual([allow, limits.memoryBytes], [["port=81"], 1_234_567_891]);
});

test("a plan rejects invalid values", async () => {
  const { serve } = await open();
  for (const [change, message] of [
    [{ "limit-memory": "lots" }, /Memory: invalid/],
    [{ "limit-replicas": "0" }, /Replicas: expected more than 0/],
    [{ allow: "everything" }, /invalid grant/],
    [{ sso: "ann@example.com" }, /email=ADDRESS/],
  ] as const)
    assert.match(JSON.stringify(await serve(create("ci", { ...DEPLOYER, ...change }))), message);
});

test("admins are warned before they lock themselves out", async () => {
  const { control, edit, plan, run, user } = await open();
  const warnings = async (action: Action) => (await plan(action)).warnings.join(" ");
  const admins = create("ops", { role: "admin", sso: "group=ops" });
  assert.match(await warnings(admins), /not set up yet/);
  await run(admins);
  control.getCurrentUser = () => Promise.resolve({ ...user("ops"), person: "ada@example.com" });
  control.getSso = () => Promise.resolve(SsoStatus.create({ spec: {} }));
  const removal = { kind: "user-remove", user: "ops" } as const;
  for (const action of [removal, edit("ops", { role: "viewer" }), edit("ops", { sso: "" })])
    assert.match(await warnings(action), /your own user.*No other admin/);
  assert.match(await warnings(edit("ops", { sso: "group=new" })), /through group=ops, you lock yourself out/);
  assert.match(await warnings(create("ada", { role: "viewer", sso: "email=Ada@example.com" })), /lose admin access/);
  await run(create("bob", { role: "admin", sso: "group=bob" }));
  assert.doesNotMatch(await warnings(removal), /No other admin/);
  assert.equal(await warnings({ kind: "user-suspend", user: "bob" }), "");
});

test("a lost response has an unknown outcome", async () => {
  const { control, run } = await open();
  control.createUser = () => Promise.reject(unavailable("the connection was lost"));
  assert.match(await run(create("ci", DEPLOYER)), /"kind":"unknown"/);
});

test("a user without matchers has no credential until the suggested command runs", async () => {
  const [page, cli] = [await open(), await open()];
  await cli.shell((await page.plan(create("ci", DEPLOYER))).command);
  assert.match(await page.run(create("ci", DEPLOYER)), /tsswarm user rotate ci.*"done"/);
  assert.deepEqual(page.user("ci").credentials, []);
  await page.shell("tsswarm user rotate ci");
  assert.deepEqual(page.stored(), cli.stored());
});

test("a plan rejects a name that is invalid or taken", async () => {
  const { run, serve } = await open();
  await run(create("ci", DEPLOYER));
  for (const [name, message] of Object.entries({ "Ann B": /lower-case/, self: /reserved/, ci: /already exists/ }))
    assert.match(JSON.stringify(await serve(create(name, DEPLOYER))), message);
});

test("a grant that amounts to root is saved only after the user's name is typed", async () => {
  const { plan, serve, stored } = await open();
  const action = create("ci", { ...DEPLOYER, allow: "bind=/\ncapability=SYS_ADMIN" });
  const { loss, token } = await plan(action);
  assert.match(loss?.text ?? "", /amount to root.*bind=\/: .*capability=SYS_ADMIN: /s);
  await serve(action, token);
  assert.deepEqual(stored(), []);
  await serve(action, token, "ci");
  assert.equal(stored().length, 1);
});
