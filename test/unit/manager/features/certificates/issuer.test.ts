// Tests ACME orders and the internal CA: leader changes, renewal, backoff and changes of settings.

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { AcmeError } from "../../../../../manager/features/certificates/acme.ts";
import { draftStore } from "../../../../../manager/lifecycle/membership/initial-state.ts";
import { setRecovery } from "../../../../../manager/mechanisms/volumes/recovery/pass.ts";
import { RouteConfig_Tls as Tls } from "../../../../../proto/gen/route-specs.ts";
import { CertificateStatus_State as State } from "../../../../../proto/gen/routes.ts";
import { Recovery } from "../../../../../proto/gen/recovery.ts";
import { HOST } from "../../../../support/clusters/certificate-cluster.ts";
import { LOCAL, refusal } from "../../../../support/clusters/network-control.ts";
import { ACME, HOUR_MS, MINUTE_MS, type Stage, dieAt, stage } from "./fake-ca.ts";

async function ordered(s: Stage): Promise<Stage> {
  await s.cluster.setAcme(ACME);
  await s.cluster.route("shop", {});
  return s;
}

for (const isRenewal of [false, true])
  test(`a leader change at any point of ${isRenewal ? "a renewal" : "an order"} gives one certificate`, async (t) => {
    let nth = 0;
    for (let hasDied = true; hasDied; nth += 1) {
      const s = await stage(t);
      s.ca.lifetimeMs = 30_000;
      if (isRenewal) await (await ordered(s)).nextChain();
      const died = await dieAt(s, nth);
      if (!isRenewal) await ordered(s);
      await s.nextChain(1_000);
      await s.clock.advance(5_000);
      hasDied = died();
      const { challengeToken, failure, order } = s.cluster.certificate() ?? assert.fail();
      assert.deepEqual(
        { nth, issued: s.ca.issued, accounts: s.ca.accounts.size, challengeToken, failure, order },
        { nth, issued: isRenewal ? 2 : 1, accounts: 1, challengeToken: "", failure: undefined, order: undefined },
      );
      await s.cluster.stop();
    }
    assert.ok(nth > 20, `only ${nth} points`);
  });

test("the rehearsal of a recovery never calls the CA", async (t) => {
  const s = await stage(t);
  await s.cluster.store.update((tx) => setRecovery(tx, Recovery.create({ rehearsal: true })));
  await ordered(s);
  await s.clock.advance(HOUR_MS);
  assert.deepEqual([s.ca.calls.length, s.cluster.store.view().certificates.count()], [0, 1]);
});

test("a cluster without routes has no timer, account or certificate", async (t) => {
  const { ca, clock, cluster } = await stage(t);
  await cluster.setAcme(ACME);
  await clock.advance(HOUR_MS);
  const view = cluster.store.view();
  assert.deepEqual([clock.pending, ca.calls.length, view.issuers.count(), view.certificates.count()], [0, 0, 0, 0]);
});

test("a certificate is renewed at two thirds of its lifetime, and names the one that it replaces", async (t) => {
  const { ca, nextChain } = await ordered(await stage(t));
  const first = await nextChain();
  await nextChain(10 * MINUTE_MS);
  const [before = 0, after = 0] = ca.times("createOrder");
  assert.equal(Math.round((after - before) / MINUTE_MS), 6 * 60);
  assert.deepEqual([[...ca.replaced], ca.times("renewalWindow").length > 0], [[first], true]);
});

test("the CA's window moves a renewal, but one in the past causes no loop", async (t) => {
  const { ca, clock, cluster, nextChain, until } = await ordered(await stage(t));
  const startMs = clock.now();
  ca.window = { startAtMs: startMs + 4 * HOUR_MS, endAtMs: startMs + 5 * HOUR_MS, retryAfterMs: HOUR_MS };
  await nextChain();
  await until(() => ca.times("renewalWindow").length === 2, MINUTE_MS);
  const { renewAtMs = 0 } = cluster.certificate() ?? {};
  assert.ok(ca.window.startAtMs <= renewAtMs && renewAtMs <= ca.window.endAtMs);
  ca.window = { startAtMs: 0, endAtMs: 1, retryAfterMs: HOUR_MS };
  await nextChain(MINUTE_MS);
  assert.ok(clock.now() < startMs + 3 * HOUR_MS);
  await clock.advance(HOUR_MS - 5 * MINUTE_MS);
  assert.equal(ca.issued, 2);
});

test("failed validations stay below five an hour across leaders, and a retry skips the wait", async (t) => {
  const { ca, clock, cluster, lead, nextChain } = await ordered(await stage(t));
  ca.isReachable = () => false;
  for (let turn = 0; turn < 30; turn += 1) await clock.advance(10 * MINUTE_MS).then(() => lead());
  const times = ca.times("validate");
  assert.ok(times.length >= 6 && times.slice(4).every((atMs, index) => atMs - (times[index] ?? 0) > HOUR_MS));
  assert.equal(cluster.status().state, State.FAILED);
  assert.match(cluster.status().message, /^port 80 of shop.example.com \(192.0.2.1\).* refused \(next attempt at /);
  const { certificates } = await cluster.control.why({ ref: "shop" }, LOCAL);
  assert.deepEqual(certificates, [`${HOST} has no certificate: ${cluster.status().message}`]);
  ca.isReachable = () => true;
  await cluster.control.retryCertificate({ host: HOST }, LOCAL);
  await nextChain();
  assert.deepEqual((await cluster.control.why({ ref: "shop" }, LOCAL)).certificates, []);
  await assert.rejects(
    cluster.control.retryCertificate({ host: HOST }, LOCAL),
    refusal("FailedPrecondition", /no order/),
  );
  await assert.rejects(cluster.control.retryCertificate({ host: "other" }, LOCAL), refusal("NotFound", /other/));
});

test("Retry-After outlives the leader and the service", async (t) => {
  const { ca, clock, cluster, lead, nextChain, until } = await ordered(await stage(t));
  ca.intercept = (step) => {
    if (step === "createOrder") throw new AcmeError("slow down", { status: 429, retryAfterMs: 3 * HOUR_MS });
  };
  await until(() => cluster.status().state === State.FAILED);
  ca.intercept = () => undefined;
  await cluster.remove("shop");
  await clock.advance(MINUTE_MS);
  await lead();
  await cluster.route("again", {});
  await nextChain(MINUTE_MS);
  const [first = 0, second = 0] = ca.times("createOrder");
  assert.equal(second - first, 3 * HOUR_MS);
});

test("a missing DNS record is explained, and delays the order for minutes only", async (t) => {
  const { ca, clock, cluster, lead, nextChain } = await stage(t);
  await lead({ lookup: () => Promise.resolve([]) });
  await cluster.setAcme({ ...ACME, directoryUrl: "" });
  await cluster.route("shop", {});
  await clock.advance(5 * MINUTE_MS);
  assert.match(cluster.status().message, /has no DNS record/);
  assert.deepEqual(ca.calls, []);
  await nextChain(1_000);
});

test("validation waits for the routers, but one that is stuck does not block it for good", async (t) => {
  const s = await stage(t);
  let behind = ["n1", "n2"];
  await s.lead({ routers: { routerIds: () => ["n1", "n2"], untilCertificateServed: () => Promise.resolve(behind) } });
  await ordered(s);
  await s.clock.advance(MINUTE_MS);
  assert.match(s.cluster.status().message, /^no router serves/);
  assert.deepEqual(s.ca.times("validate"), []);
  behind = ["n2"];
  await s.nextChain(1_000);
  assert.equal(s.ca.orders.length, 1);
});

test("at most four orders run at once", async (t) => {
  const { ca, clock, cluster, until } = await stage(t);
  const gate = Promise.withResolvers<undefined>();
  ca.intercept = (step) => (step === "createOrder" ? gate.promise : undefined);
  const hosts = Array.from({ length: 10 }, (_, index) => `h${index}.example.com`);
  await cluster.setAcme(ACME);
  await cluster.route("shop", { hosts });
  await clock.advance(MINUTE_MS);
  const started = ca.times("createOrder").length;
  gate.resolve(undefined);
  await until(() => hosts.every((host) => cluster.status({}, host).state === State.VALID));
  assert.deepEqual([started, ca.issued, ca.accounts.size], [4, 10, 1]);
});

test("another directory replaces the certificate without a gap, and another email does not", async (t) => {
  const { ca, clock, cluster, nextChain } = await ordered(await stage(t));
  const first = await nextChain();
  await cluster.setAcme({ ...ACME, email: "new@example.com" });
  await clock.advance(MINUTE_MS);
  assert.equal(ca.issued, 1);
  ca.isReachable = () => false;
  await cluster.setAcme({ ...ACME, directoryUrl: "https://other.test/dir" });
  await clock.advance(10_000);
  assert.deepEqual([cluster.certificate()?.chainPem, cluster.status().state], [first, State.VALID]);
  ca.isReachable = () => true;
  await nextChain(1_000);
  assert.deepEqual([ca.accounts.size, ca.replaced.size], [2, 0]);
});

test("returning to the first directory during an order keeps its certificate", async (t) => {
  const { ca, clock, cluster, nextChain, until } = await ordered(await stage(t));
  await nextChain();
  ca.intercept = (step) => {
    if (step === "getChallenge") throw new AcmeError("the CA is down");
  };
  await cluster.setAcme({ ...ACME, directoryUrl: "https://other.test/dir" });
  await until(() => cluster.certificate()?.failure !== undefined);
  ca.intercept = () => undefined;
  await cluster.setAcme(ACME);
  await clock.advance(MINUTE_MS);
  assert.deepEqual([ca.orders.length, cluster.certificate()?.order, cluster.status().message], [2, undefined, ""]);
});

test("a CA that has lost the account or the order gets new ones", async (t) => {
  for (const lose of ["accounts", "orders"]) {
    const { ca, nextChain } = await ordered(await stage(t));
    ca.intercept = (step) => {
      if (step !== "getOrder") return;
      ca.intercept = () => undefined;
      if (lose === "accounts") ca.accounts.clear();
      else ca.orders.length = 0;
    };
    await nextChain(1_000);
    assert.deepEqual([ca.issued, ca.times("createOrder").length], [1, 2]);
  }
});

test("a deactivated account is replaced once, however many orders notice it", async (t) => {
  const { ca, cluster, lead, until } = await stage(t);
  let closedKey: string | undefined;
  const message = 'Account is not valid, has status "deactivated"';
  const createOrder = (): Promise<never> =>
    Promise.reject(new AcmeError(message, { type: "unauthorized", status: 403 }));
  await lead({
    openAcme: async (account, signal) => {
      closedKey ??= account.keyPem;
      return { ...(await ca.open(account, signal)), ...(account.keyPem === closedKey ? { createOrder } : {}) };
    },
  });
  const hosts = Array.from({ length: 6 }, (_, index) => `h${index}.example.com`);
  await cluster.setAcme(ACME);
  await cluster.route("shop", { hosts });
  await until(() => hosts.every((host) => cluster.status({}, host).state === State.VALID), 10_000);
  assert.deepEqual([ca.issued, ca.accounts.size], [6, 2]);
});

test("an order that never ends is given up after hours", async (t) => {
  const { ca, nextChain } = await ordered(await stage(t));
  ca.intercept = (step) => {
    if (step === "getOrder" && ca.orders.length === 1) throw new AcmeError("internal error", { status: 500 });
  };
  await nextChain(10 * MINUTE_MS);
  const [first = 0, second = 0] = ca.times("createOrder");
  assert.ok(second - first > 2 * HOUR_MS);
});

test("a user's retries do not make the leader give up an order early", async (t) => {
  const s = await stage(t);
  let behind = ["n1"];
  await s.lead({ routers: { routerIds: () => ["n1"], untilCertificateServed: () => Promise.resolve(behind) } });
  await ordered(s);
  for (let retries = 0; retries < 15; retries += 1) {
    await s.clock.advance(1_000);
    await s.cluster.control.retryCertificate({ host: HOST }, LOCAL);
  }
  behind = [];
  await s.nextChain(MINUTE_MS);
  assert.equal(s.ca.orders.length, 1);
});

test("an unexpected error is shown, and backs off like any other", async (t) => {
  const { ca, clock, cluster } = await ordered(await stage(t));
  ca.intercept = (step) => {
    if (step === "createOrder") throw new TypeError("surprise");
  };
  await clock.advance(10 * MINUTE_MS);
  assert.match(cluster.status().message, /surprise/);
  assert.ok(ca.times("createOrder").length < 10);
});

test("with ACME off, a certificate is served until it expires", async (t) => {
  const { ca, clock, cluster, nextChain } = await ordered(await stage(t));
  await nextChain();
  await cluster.setAcme({});
  await clock.advance(8 * HOUR_MS);
  assert.equal(cluster.status().state, State.VALID);
  assert.match(cluster.status().message, /ACME is not set up/);
  await clock.advance(2 * HOUR_MS);
  assert.deepEqual([cluster.status().state, cluster.certificate(), ca.issued], [State.NONE, undefined, 1]);
});

test("a certificate outlives its service without being renewed, until it expires", async (t) => {
  const { ca, clock, cluster, nextChain } = await ordered(await stage(t));
  const first = await nextChain();
  await cluster.remove("shop");
  await clock.advance(HOUR_MS);
  assert.notEqual(cluster.certificate()?.unusedSinceMs, 0);
  await cluster.route("again", {});
  await clock.advance(MINUTE_MS);
  assert.partialDeepStrictEqual(cluster.certificate(), { chainPem: first, unusedSinceMs: 0 });
  await cluster.remove("again");
  await clock.advance(8 * HOUR_MS);
  assert.deepEqual([cluster.certificate(), ca.issued], [undefined, 1]);
});

test("one internal CA signs exact and wildcard hosts, and a state that was restored without keys gets new ones", async (t) => {
  const { clock, cluster, until } = await stage(t);
  await assert.rejects(cluster.control.getRouteCa({}, LOCAL), refusal("NotFound", /tls=internal/));
  const hosts = [HOST, "*.example.org"];
  await cluster.route("shop", { hosts, tls: Tls.INTERNAL });
  await until(() => hosts.every((host) => cluster.status({}, host).state === State.VALID), 0);
  const root = new X509Certificate((await cluster.control.getRouteCa({}, LOCAL)).certPem);
  for (const host of hosts) {
    const leaf = new X509Certificate(cluster.certificate(host)?.chainPem ?? "");
    assert.deepEqual([leaf.verify(root.publicKey), leaf.subjectAltName, leaf.ca], [true, `DNS:${host}`, false]);
  }
  const bytes = Buffer.concat([...cluster.store.save()]);
  assert.match(bytes.toString(), /PRIVATE KEY/);
  const draft = draftStore(clock, { bytes, index: cluster.store.view().version });
  await draft.update((tx) => {
    for (const table of [tx.certificates, tx.issuers]) for (const { id } of table.all()) table.remove(id);
  });
  const restored = await stage(t, draft);
  await restored.nextChain(0);
});

test("the error of a challenge that stays open is reported, with advice for its type", async (t) => {
  for (const [type, advice] of [
    ["connection", /^port 80 /],
    ["caa", /^a CAA record /],
    ["dns", /^the CA cannot resolve /],
  ] as const) {
    const s = await stage(t);
    s.ca.openProblem = { type, detail: "the detail" };
    await ordered(s);
    await s.clock.advance(5_000);
    assert.match(s.cluster.status().message, advice);
    assert.match(s.cluster.status().message, /the CA reports: the detail/);
    s.ca.openProblem = undefined;
    await s.nextChain(5_000);
  }
});

test("a short-lived certificate is renewed before it expires, after hours of failed validations", async (t) => {
  const s = await stage(t);
  s.ca.lifetimeMs = 24 * HOUR_MS;
  await (await ordered(s)).nextChain();
  const { expiresAtMs } = s.cluster.certificate() ?? assert.fail();
  s.ca.isReachable = () => s.clock.now() > expiresAtMs - 3 * HOUR_MS;
  await s.nextChain(5 * MINUTE_MS);
  assert.ok(s.clock.now() < expiresAtMs - HOUR_MS);
});

test("an overloaded CA is retried when it suggests, and has rejected nothing", async (t) => {
  const s = await stage(t);
  s.ca.intercept = () => {
    throw new AcmeError("Service busy; retry later.", { type: "rateLimited", status: 503, retryAfterMs: 5_000 });
  };
  await ordered(s);
  await s.clock.advance(7_000);
  const [first = 0, second = 0] = s.ca.times("register");
  assert.deepEqual([second - first, s.cluster.certificate()?.failure?.rejections], [5_000, 0]);
});
