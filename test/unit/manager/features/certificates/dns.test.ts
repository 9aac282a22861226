// Tests DNS-01: the job's runs, the wait for the name servers, the removal of records, and the settings.

import assert from "node:assert/strict";
import { test } from "node:test";
import { acmeOf } from "../../../../../manager/mechanisms/routing/certificates/origin.ts";
import { AcmeDns, RouteConfig_Tls as Tls } from "../../../../../proto/gen/route-specs.ts";
import { CertificateStatus_State as State } from "../../../../../proto/gen/routes.ts";
import { TaskState, wantsToRun } from "../../../../../proto/model/task/state.ts";
import { HOST } from "../../../../support/clusters/certificate-cluster.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { ACME, HOUR_MS, MINUTE_MS, dieAt } from "./fake-ca.ts";
import { type DnsStage, SECONDARY, dnsStage } from "./fake-dns.ts";

const NAME = `_acme-challenge.${HOST}`;

async function untilClean({ cluster: { store }, dns, until }: DnsStage, stepMs?: number): Promise<void> {
  await until(
    () =>
      store
        .view()
        .certificates.all()
        .every(({ dnsRecords }) => dnsRecords.length === 0),
    stepMs,
  );
  assert.deepEqual(
    [
      ...dns.txt(),
      ...store
        .view()
        .tasks.all()
        .filter((task) => wantsToRun(task.desiredState)),
    ],
    [],
  );
}

/** Starts an order that waits for the secondary server. */
async function waiting(s: DnsStage, hosts = [HOST]): Promise<DnsStage> {
  s.dns.lagging.add(SECONDARY);
  await s.cluster.route("shop", { hosts });
  await s.until(() => s.dns.txt().length > 0);
  return s;
}

async function failure({ cluster, until }: DnsStage): Promise<string> {
  await until(() => cluster.status().state === State.FAILED, 2_000);
  return cluster.status().message;
}

test("a name and its wildcard share a record name, and are validated once every server has it", async (t) => {
  const s = await waiting(await dnsStage(t), [HOST, `*.${HOST}`]);
  await s.clock.advance(3 * MINUTE_MS);
  assert.deepEqual(s.dns.txt().toSorted(), [`${NAME} TXT r0`, `${NAME} TXT r1`]);
  assert.deepEqual([s.ca.times("validate"), s.cluster.status().awaitsDns], [[], true]);
  s.dns.lagging.clear();
  await untilClean(s);
  assert.deepEqual([s.ca.issued, s.cluster.status({}, `*.${HOST}`).state], [2, State.VALID]);
  assert.ok(
    !s.dns.questions.some(({ name, servers }) => name === NAME && servers.length === 0),
    "no resolver cached it",
  );
});

test("a leader change at any point gives one certificate and leaves no record", async (t) => {
  let nth = 0;
  for (let hasDied = true; hasDied; nth += 1) {
    const s = await dnsStage(t);
    const died = await dieAt(s, nth);
    await s.cluster.route("shop", {});
    await s.nextChain(1_000);
    await untilClean(s);
    assert.equal(s.ca.issued, 1);
    hasDied = died();
    await s.cluster.stop();
  }
  assert.ok(nth > 30, `only ${nth} points`);
});

test("delegation by CNAME or NS is followed, but a wildcard CNAME is not", async (t) => {
  for (const [record, name, server] of [
    [`${NAME} CNAME shop.acme.test`, "shop.acme.test", "192.0.2.9"],
    [`${NAME} NS ns.acme.test`, NAME, "192.0.2.9"],
    [`*.${HOST} CNAME balancer.acme.test`, NAME, SECONDARY],
  ] as const) {
    const { cluster, dns, nextChain } = await dnsStage(t, { resolvers: ["192.0.2.53"] });
    for (const line of [record, "acme.test NS ns.acme.test", "ns.acme.test A 192.0.2.9"]) dns.records.add(line);
    await cluster.route("shop", {});
    await nextChain();
    assert.deepEqual(dns.questions.at(-1), { name, type: "TXT", servers: [server] });
    assert.ok(dns.questions.every(({ servers }) => servers.length > 0));
  }
});

test("an unreachable address causes no delay, and unreachable servers one minute", async (t) => {
  for (const addresses of [[], [SECONDARY], [SECONDARY, "192.0.2.1"]]) {
    const { clock, cluster, dns, nextChain } = await dnsStage(t);
    for (const address of addresses) dns.unreachable.add(address);
    const startMs = clock.now();
    await cluster.route("shop", {});
    await nextChain(1_000);
    assert.equal(Math.floor((clock.now() - startMs) / MINUTE_MS), Math.min(1, addresses.length));
  }
});

test("the record is removed after a timeout, a rejection, and the end of the route or of ACME", async (t) => {
  const endings: readonly ((s: DnsStage) => Promise<unknown>)[] = [
    async (s) => {
      s.ca.intercept = () => Promise.reject(new Error("the CA is down"));
      assert.match(await failure(s), /did not appear on ns2\.example\.com within 10 minutes: .*--acme-dns-resolver/);
    },
    async (s) => {
      s.ca.hasRecord = () => false;
      s.dns.lagging.clear();
      assert.match(await failure(s), /^the CA did not find the TXT record/);
    },
    (s) => s.cluster.remove("shop").then(() => s.lead()),
    (s) => s.cluster.setAcme({}),
    (s) =>
      s.cluster
        .route("shop", { tls: Tls.SECRET, certSecret: "own" })
        .then(() => s.clock.advance(1))
        .then(() => s.cluster.remove("shop")),
  ];
  for (const end of endings) {
    const s = await waiting(await dnsStage(t));
    await end(s);
    await untilClean(s);
  }
});

test("a failed removal is repeated", async (t) => {
  const s = await waiting(await dnsStage(t));
  s.dns.outcome = TaskState.FAILED;
  await s.cluster.remove("shop");
  await s.clock.advance(5 * MINUTE_MS);
  assert.equal(s.dns.txt().length, 1);
  s.dns.outcome = TaskState.COMPLETE;
  await untilClean(s, MINUTE_MS);
});

test("an error that may quote the job's command stays on its task, and the message says where", async (t) => {
  const s = await dnsStage(t);
  s.dns.outcome = TaskState.REJECTED;
  await s.cluster.route("shop", {});
  assert.match(await failure(s), /\.com: its task has an error; see `tsswarm service ps --no-trunc dns`/);
  await s.clock.advance(10 * MINUTE_MS);
  assert.ok(
    s.cluster.store
      .view()
      .tasks.all()
      .some(({ status }) => status.error.includes("hunter2")),
  );
});

test("a job that fails, hangs or does not start is reported and retried", async (t) => {
  for (const [outcome, message] of [
    [TaskState.FAILED, /failed to set _acme-challenge\S+: task: non-zero exit \(2\); see `tsswarm service logs dns`/],
    [TaskState.RUNNING, /did not exit within 3 minutes/],
    [TaskState.PREPARING, /did not start within 3 minutes/],
  ] as const) {
    const s = await dnsStage(t);
    s.dns.outcome = outcome;
    await s.cluster.route("shop", {});
    assert.match(await failure(s), message);
    s.dns.outcome = TaskState.COMPLETE;
    await s.nextChain(2_000);
    await untilClean(s);
    assert.equal(s.ca.orders.length, 1);
  }
});

test("a missing job is reported, and creating it ends the backoff", async (t) => {
  const s = await dnsStage(t);
  await s.cluster.control.removeService({ ref: "dns" }, LOCAL);
  await s.cluster.route("shop", {});
  await s.clock.advance(HOUR_MS / 3);
  assert.match(await failure(s), /^the DNS job dns does not exist: create it/);
  await s.createJob();
  await s.nextChain(50);
});

test("hosts outside the domains keep HTTP-01, and do not wait for those inside", async (t) => {
  const inside = ["a", "b", "c", "d"].map((label) => `${label}.op.example.com`);
  const s = await waiting(await dnsStage(t, { domains: ["op.example.com"] }), inside);
  await s.cluster.route("other", { hosts: [HOST, "*.example.com"] });
  await s.nextChain(50);
  assert.match(s.cluster.status({}, "*.example.com").message, /wildcard certificate without DNS-01/);
});

test("the settings are validated, survive an update that omits them, and stay while a route needs them", async (t) => {
  const { cluster } = await dnsStage(t);
  await cluster.route("shop", { hosts: ["*.example.com"], tls: Tls.ACME });
  for (const [change, message] of [
    [{ job: "typo" }, /does not exist/],
    [{ job: "shop" }, /needs --mode replicated-job, --replicas 0/],
    [{ job: "" }, /DNS-01 cannot be turned off, because route \*\.example\.com/],
    [{ domains: ["example.org"] }, /DNS-01 cannot be turned off/],
    [{ domains: ["*.example.com"] }, /leave out "\*\."/],
    [{ resolvers: ["dns.test"] }, /invalid DNS resolver/],
    [{ resolvers: ["192.0.2.1:0"] }, /invalid DNS resolver/],
  ] as const)
    await assert.rejects(cluster.setAcme({ ...ACME, dns: { ...AcmeDns.create({ job: "dns" }), ...change } }), message);
  await cluster.setAcme({ ...ACME, email: "new@example.com" });
  assert.equal(acmeOf(cluster.store.view())?.dns?.job, "dns");
  await cluster.remove("shop");
  await cluster.setAcme({});
  assert.equal(cluster.store.view().clusters.all()[0]?.spec.acme, undefined);
});
