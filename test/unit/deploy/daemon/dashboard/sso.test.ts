// The daemon's side of single sign-on, with a real provider on loopback, a real store and a manual clock.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { FLOW_LIFETIME_MS } from "../../../../../deploy/daemon/dashboard/sso/flows.ts";
import { RECHECK_MS, keepRenewing } from "../../../../../deploy/daemon/dashboard/sso/renewal.ts";
import { PENDING_MAX, SingleSignOn } from "../../../../../deploy/daemon/dashboard/sso/single-sign-on.ts";
import { Tickets } from "../../../../../deploy/daemon/dashboard/tickets.ts";
import { httpsRequester } from "../../../../../deploy/daemon/outbound/https-request.ts";
import type { SsoAnswers, SsoRequest } from "../../../../../deploy/dashboard/api/sso.ts";
import type { CredentialDeps } from "../../../../../manager/lifecycle/users/credentials.ts";
import { signIn, signOut } from "../../../../../manager/lifecycle/users/sign-ins.ts";
import { setSso } from "../../../../../manager/lifecycle/users/sso.ts";
import { UserDirectory } from "../../../../../manager/lifecycle/users/directory.ts";
import { silentLogger } from "../../../../../proto/base/log.ts";
import { systemRandom as random } from "../../../../../proto/base/random.ts";
import { Meta } from "../../../../../proto/gen/objects.ts";
import { SsoSpec } from "../../../../../proto/gen/sso.ts";
import { User, UserCa } from "../../../../../proto/gen/users.ts";
import { normalizeUser } from "../../../../../proto/model/users/user.ts";
import { makeClusterCa } from "../../../../support/manager/cluster-ca.ts";
import { CLIENT, startProvider } from "../../../../support/servers/oidc-provider.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

const ORIGIN = "https://dash.test";
const CHECKS = 4;
const CLI_LOGIN = `5000.${"s".repeat(43)}.${"k".repeat(122)}`;

async function open(t: TestContext, configuration: object = {}) {
  const provider = await startProvider([ORIGIN], configuration);
  t.after(() => provider.close());
  provider.accounts.set("ann", { email: "ann@example.com", email_verified: true, groups: ["ops"] });
  const clock = new ManualClock();
  const { store } = await makeClusterCa({ seed: 1, clock });
  await store.update((tx) => {
    tx.userCas.create({ ...UserCa.create({ id: "ca" }), meta: Meta.create() });
    tx.users.create(normalizeUser(User.create({ id: "ops", spec: { name: "ops", sso: ["group=ops"] } })));
  });
  const deps = { store, random } as unknown as CredentialDeps;
  const configure = ({ caPem = provider.caPem, clientSecret = CLIENT.clientSecret }: Record<string, string>) => {
    const spec = SsoSpec.create({
      issuer: provider.issuer,
      clientId: CLIENT.clientId,
      caPem,
      lifetimeMs: CHECKS * RECHECK_MS,
    });
    return setSso(deps, { spec, clientSecret });
  };
  await configure({});
  const directory = new UserDirectory({ store, clock, random, catchUp: () => Promise.resolve() });
  const tickets = new Tickets({ clock, find: (id) => directory.find(id) });
  const context = { caller: { kind: "local" }, signal: t.signal } as const;
  let outcomes = 0;
  const count = (): void => {
    outcomes++;
  };
  const sso = new SingleSignOn({
    settings: { origins: [ORIGIN], routeOrigins: [], managerPath: "" },
    signIns: () =>
      Promise.resolve({
        start: (request) => signIn(deps, request, context).finally(count),
        end: (ref) => signOut(deps, { ref }, context).then(count),
        certify: () => assert.fail("no CLI was approved"),
      }),
    https: httpsRequester(clock, () => Promise.resolve({})),
    link: (ticket) => Promise.resolve(ticket),
    logger: { ...silentLogger, warn: count },
    signal: t.signal,
    clock,
    directory,
    tickets,
  });
  const send = (request: Partial<SsoRequest>, origin = ORIGIN) =>
    sso.answer({ origin, body: JSON.stringify(request) }) as Promise<SsoAnswers["start"]>;
  const authorize = async () => {
    const { secret, url } = await send({ step: "start" });
    return { step: "finish", secret, query: (await provider.authorize(url, "ann")).search } as const;
  };
  /** Runs the next check, and returns the reasons of the tickets that have ended. */
  const recheck = async (): Promise<string> => {
    const before = outcomes;
    const isOver = (): boolean => outcomes > before;
    await clock.advance(RECHECK_MS);
    do await sleep(5, undefined, context);
    while (!isOver());
    return tickets
      .sweep()
      .map(({ reason }) => reason)
      .join();
  };
  const login = async () => (await send(await authorize())).url;
  const stored = () => store.view().signIns.count();
  return { authorize, clock, configure, login, provider, recheck, send, sso, stored, tickets };
}

for (const hasRefreshToken of [true, false])
  test(`a sign-in outlasts its lifetime until the group is lost (refresh token: ${hasRefreshToken})`, async (t) => {
    const { login, provider, recheck, stored, tickets } = await open(t, { issueRefreshToken: () => hasRefreshToken });
    assert.equal(tickets.callerOf(await login()).name, "ann@example.com as ops");
    for (let check = 0; check <= CHECKS; check++) assert.equal(await recheck(), "");
    provider.accounts.set("ann", { groups: [] });
    assert.match(await recheck(), /has changed; sign in again/);
    assert.equal(stored(), 0);
  });

test("a deleted account is signed out at the next check", async (t) => {
  const { login, provider, recheck, stored } = await open(t);
  await login();
  provider.accounts.clear();
  assert.match(await recheck(), /rejected the sign-in: invalid_grant/);
  assert.equal(stored(), 0);
});

test("an outage ends a sign-in only if it lasts for the lifetime", async (t) => {
  const { login, provider, recheck } = await open(t);
  await login();
  for (const isDown of [true, true, false, true, true, true]) {
    provider.outage = isDown ? (request) => request.socket.destroy() : undefined;
    assert.equal(await recheck(), "");
  }
  assert.match(await recheck(), /your sign-in has expired/);
});

test("a renewal is retried after a system error, which would otherwise end the daemon", async (t) => {
  const clock = new ManualClock();
  const stop = new AbortController();
  const renew = t.mock.fn(() => Promise.reject(new Error("ENOSPC")));
  const renewal = { user: "ann", lifetimeMs: CHECKS * RECHECK_MS, renew, clock, logger: silentLogger };
  const ended = keepRenewing(renewal, stop.signal);
  await clock.advance(2 * RECHECK_MS);
  stop.abort();
  assert.deepEqual([await ended, renew.mock.callCount()], ["", 2]);
});

test("signing out ends the ticket, the sign-in and its checks", async (t) => {
  const { clock, login, sso, stored, tickets } = await open(t);
  const timers = clock.pending;
  const ticket = await login();
  sso.signOut(ticket);
  await clock.advance(0);
  assert.throws(() => tickets.callerOf(ticket), { code: "Unauthenticated" });
  assert.deepEqual([stored(), clock.pending], [0, timers]);
});

test("a response works once, in time, for its own browser and purpose", async (t) => {
  const { authorize, clock, send, stored } = await open(t);
  const [own, other] = [await authorize(), await authorize()];
  for (const change of [
    { secret: "" },
    { secret: other.secret },
    { secret: `9${own.secret}` },
    { cliLogin: CLI_LOGIN },
  ])
    await assert.rejects(send({ ...own, ...change }), /started in another browser/);
  const mixed = new URLSearchParams(own.query);
  mixed.set("code", new URLSearchParams(other.query).get("code") ?? "");
  await assert.rejects(send({ ...own, query: mixed.toString() }), /invalid_grant/);
  await assert.rejects(send(own, "https://other.test"), /does not work at this address: open https:\/\/dash.test/);
  assert.equal(stored(), 0);
  await send(own);
  await assert.rejects(send(own), /invalid_grant/);
  const late = await authorize();
  await clock.advance(FLOW_LIFETIME_MS);
  await assert.rejects(send(late), /has expired/);
});

test("a wrong secret or CA is named, and new settings apply at once", async (t) => {
  const { configure, login } = await open(t);
  await configure({ clientSecret: "wrong" });
  await assert.rejects(login(), /invalid_client/);
  await configure({ caPem: "" });
  await assert.rejects(login(), /unknown authority: specify the CA with `tsswarm sso set --ca-file`/);
  await configure({});
  await login();
});

test("responses are limited in size and time, and waiting visitors in number", async (t) => {
  const { clock, login, provider, send } = await open(t);
  provider.outage = (_request, response) => response.end(" ".repeat(300_000));
  await assert.rejects(login(), /larger than 256 KiB/);
  provider.outage = (_request, response) => response.writeHead(302, { location: "/elsewhere" }).end();
  await assert.rejects(login(), /status 302/);
  let requests = 0;
  const reached = new Promise((resolve) => {
    provider.outage = (_request, response) => response.write(`${++requests}`, resolve);
  });
  const waiting = Array.from({ length: PENDING_MAX }, () => assert.rejects(login(), /took longer than 10 s/));
  await assert.rejects(send({ step: "start" }), { code: "ResourceExhausted" });
  await reached;
  await clock.advance(10_000);
  await Promise.all(waiting);
  assert.equal(requests, 1);
  provider.outage = undefined;
  await login();
});

test("malformed requests are rejected", async (t) => {
  const { sso } = await open(t);
  for (const body of ["", "null", '{"step":"x"}', '{"step":"finish","query":{}}', '{"step":"start","cliLogin":"80"}'])
    await assert.rejects(sso.answer({ origin: ORIGIN, body }), { code: "InvalidArgument" });
});
