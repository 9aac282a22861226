// Tests `tsswarm sso`, users' matchers and `context login` against the real handlers.

import assert from "node:assert/strict";
import { mkdtemp, rm, stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { Readable } from "node:stream";
import { type TestContext, test } from "node:test";
import type { EngineEvent } from "../../../../../agent/index.ts";
import { contextNames, contextPath, readContext } from "../../../../../deploy/client/contexts/store.ts";
import { loginContext } from "../../../../../deploy/client/operations/user/login.ts";
import { AuditLog } from "../../../../../deploy/daemon/access/audit/log.ts";
import { SignIns } from "../../../../../deploy/daemon/access/sign-ins.ts";
import { byAuthor } from "../../../../../deploy/daemon/http/events/filters.ts";
import { UserAuthority } from "../../../../../manager/mechanisms/ca/user-authority.ts";
import { createControl } from "../../../../../manager/control/create-control.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { ReadAuditRequest } from "../../../../../proto/gen/audit.ts";
import { InfoResponse } from "../../../../../proto/gen/local.ts";
import { SignInRequest } from "../../../../../proto/gen/sso.ts";
import { type CliLogin, cliCallbackUrl, parseCliLogin } from "../../../../../proto/model/users/cli-login.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { runCommand } from "../../../../support/cli/run-command.ts";
import { clientOf } from "../../../../support/clusters/network-control.ts";
import { addCluster, memoryStore } from "../../../../support/manager/cluster-state.ts";
import { newUserKey } from "../../../../support/manager/users.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";
import { leaderDefaults } from "../../../../support/clusters/leader-defaults.ts";

const SET = "sso set --issuer https://id.example/o/swarm/ --client-id swarm --client-secret-file -";

async function open(t: TestContext) {
  const stateDir = await mkdtemp(`${tmpdir()}/sso-`);
  t.after(() => rm(stateDir, { recursive: true }));
  const { signal } = t;
  const env = { TSSWARM_CONFIG_DIR: stateDir };
  const clock = new ManualClock(Date.parse("2026-01-01"));
  const sources = { clock, random: seededRandom(1) };
  const store = memoryStore(clock);
  await addCluster(store);
  const control = createControl({
    ...leaderDefaults(),
    ...sources,
    store,
    userAuthority: new UserAuthority(sources),
    members: () => [{ nodeId: "m1", addr: "10.0.0.1:2377", isLeader: true, isReachable: true, isLearner: false }],
    rotateTokens: (rootCa) => rootCa,
    streams: { connect: () => assert.fail("users need no streams") },
  });
  const local = {
    info: () => Promise.resolve(InfoResponse.create()),
  };
  const run = (line: string, input = "hunter2\r\n") =>
    runCommand(line.split(" "), {
      control: clientOf(control),
      local,
      clock,
      env,
      stdin: Readable.from([Buffer.from(input)]),
    });
  assert.equal((await run(SET)).code, 0);
  assert.partialDeepStrictEqual(await run("user create --role viewer --sso group=staff staff"), { code: 0, out: "" });
  const audit = new AuditLog({ stateDir, clock, logger: silentLogger });
  const signIns = new SignIns({ audit, control });
  const [provider] = store.view().ssoProviders.all();
  const signIn = (group: string) => {
    const identity = { subject: "1", email: "kim@example.com", groups: [group] };
    return signIns.start(SignInRequest.create({ providerId: provider?.id ?? "", identity }), signal);
  };
  return {
    audit,
    clock,
    env,
    provider,
    run,
    signIn,
    login: async (name?: string) => {
      const link = Promise.withResolvers<string>();
      const done = loginContext({ clock, signal }, { url: "swarm.example:7443", env, name }, ({ url }) =>
        link.resolve(url),
      );
      done.catch(link.reject);
      return { done, link: parseCliLogin((await link.promise).split("cli-login=")[1] ?? "") };
    },
    approve: async (link: CliLogin) => {
      const certificate = await signIns.certify({ id: (await signIn("staff")).id, publicKey: link.publicKey }, signal);
      return (await fetch(cliCallbackUrl(link, certificate))).status;
    },
  };
}

test("events are found by person and by user, also once the user is removed", () => {
  const event = { attributes: { by: "kim@example.com as staff (user)" } } as unknown as EngineEvent;
  for (const users of [["staff"], []]) {
    const by = byAuthor((name) => users.includes(name));
    const found = ["kim@example.com", "staff", "kim", "as"].filter((value) => by(value)(event));
    assert.deepEqual(found, ["kim@example.com", "staff"]);
  }
});

test("the provider is shown without its secret, and invalid settings change nothing", async (t) => {
  const { provider, run } = await open(t);
  assert.equal(provider?.clientSecret, "hunter2");
  for (const issuer of ["http://id.example", "https://a:b@id.example", "https://id.example/.well-known/x", "id"])
    assert.match((await run(`${SET} --issuer ${issuer}`)).err, /invalid issuer/);
  assert.match((await run(`${SET} --lifetime 13h`)).err, /from 5s to 12h/);
  assert.match((await run(`${SET} --ca-file ${import.meta.filename}`)).err, /invalid CA file/);
  assert.match((await run(SET, "\n")).err, /is empty/);
  assert.match((await run(SET, "a\nb")).err, /invalid client secret/);
  assert.deepEqual(JSON.parse((await run("sso inspect")).out), [
    {
      Issuer: "https://id.example/o/swarm/",
      ClientID: "swarm",
      HasClientSecret: true,
      Scopes: ["openid", "email", "profile"],
      GroupsClaim: "groups",
      Lifetime: "1h0m0s",
      CACertificates: "",
      TrustEmail: false,
    },
  ]);
  await run("sso rm");
  assert.match((await run("sso inspect")).err, /single sign-on is off/);
});

test("matchers are validated, belong to one user, and need no credential", async (t) => {
  const { run } = await open(t);
  for (const matcher of ["staff", "group=", "group=a\u202Eb", "email=*@example.com", "email=\u212Aim@example.com"])
    assert.match((await run(`user update --sso-add ${matcher} staff`)).err, /invalid single sign-on matcher/);
  assert.match((await run("user create --role admin --sso group=staff ops")).err, /already signs in as user staff/);
  await run("user update --role admin --sso-add email=Kim@example.com staff");
  assert.match((await run("user ls")).out, /SSO\nstaff +admin +active +group=staff,email=kim@example.com\n$/);
  await run("user update --sso-rm email=KIM@example.com --sso-rm group=staff staff");
  assert.doesNotMatch((await run("user inspect staff")).out, /SSO/);
  for (const line of ["rotate staff", "create --role viewer --sso group=a --expires 1d a"])
    assert.match((await run(`user ${line}`)).out, /PRIVATE KEY/);
});

test("the audit log names who signed in and who was rejected", async (t) => {
  const { audit, signIn } = await open(t);
  await assert.rejects(signIn("guests"));
  await signIn("staff");
  const { entries } = await collectPages(audit.read(ReadAuditRequest.create()));
  assert.deepEqual(
    entries.map(({ action, detail, user }) => [action, user, detail.split(" ")[0]]),
    [
      ["denied", "anonymous", "kim@example.com"],
      ["sign-in", "kim@example.com as staff", ""],
    ],
  );
});

test("a login saves a private context, ignores other responses, and refreshes only its own", async (t) => {
  const { approve, env, login, run } = await open(t);
  const keys = new Set<string | undefined>();
  for (const name of ["prod", undefined]) {
    const { done, link } = await login(name);
    assert.equal(await approve({ ...link, state: "a".repeat(43) }), 404);
    assert.equal(await approve(link), 200);
    assert.equal((await done).name, "prod");
    keys.add(readContext(env, "prod").tls?.key);
    await assert.rejects(approve(link), /fetch failed/);
  }
  assert.deepEqual([keys.size, (await stat(contextPath(env, "prod"))).mode & 0o777], [2, 0o600]);
  assert.match((await run("context login --name prod https://other.example")).err, /already exists/);
  assert.match((await run("context login http://swarm.example")).err, /HTTPS address/);
  const { done, link } = await login("late");
  await run("context create late --docker host=ssh://m1");
  assert.equal(await approve(link), 400);
  await assert.rejects(done, { code: "AlreadyExists" });
  assert.deepEqual(readContext(env, "late").endpoints, ["ssh://m1"]);
});

test("a denial, another key's certificate and a timeout save nothing", async (t) => {
  const { approve, clock, env, login } = await open(t);
  const [denied, mismatched, late] = [await login(), await login(), await login()];
  await fetch(cliCallbackUrl(denied.link, undefined));
  await assert.rejects(denied.done, /cancelled or denied/);
  await approve({ ...mismatched.link, publicKey: newUserKey().publicKey });
  await assert.rejects(mismatched.done, /key does not match/);
  await clock.advance(300_000);
  await assert.rejects(late.done, { code: "DeadlineExceeded" });
  await assert.rejects(approve(late.link), /fetch failed/);
  assert.deepEqual(await contextNames(env), ["default"]);
});
