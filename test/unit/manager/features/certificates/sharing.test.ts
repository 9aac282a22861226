// Tests which hosts share a wildcard's certificate, and that they keep HTTPS when it comes and goes.

import assert from "node:assert/strict";
import { test } from "node:test";
import { FileKind } from "../../../../../proto/gen/files.ts";
import { AcmeDns, RouteConfig_Tls as Tls } from "../../../../../proto/gen/route-specs.ts";
import { CertificateStatus_State as State } from "../../../../../proto/gen/routes.ts";
import { FileSpec } from "../../../../../proto/gen/specs.ts";
import { HOST } from "../../../../support/clusters/certificate-cluster.ts";
import { LOCAL } from "../../../../support/clusters/network-control.ts";
import { ACME, HOUR_MS, MINUTE_MS, stage } from "./fake-ca.ts";
import { dnsStage } from "./fake-dns.ts";
import { pair } from "./pem.ts";

const WILDCARD = "*.example.com";
const hosts = [WILDCARD];

test("hosts with one more label share the wildcard's failures, certificate and renewals", async (t) => {
  const { ca, cluster, nextChain, until } = await dnsStage(t);
  const { hasRecord } = ca;
  ca.hasRecord = () => false;
  await cluster.route("shop", { hosts: [HOST, WILDCARD, "a.b.example.com", "example.com"] });
  await until(() => cluster.status().message.includes("did not find the TXT record"));
  ca.hasRecord = hasRecord;
  await cluster.control.retryCertificate({ host: HOST }, LOCAL);
  for (const stepMs of [20, 10 * MINUTE_MS])
    assert.equal(await nextChain(stepMs), cluster.certificate(WILDCARD)?.chainPem);
  assert.deepEqual(new Set(ca.orders.map(({ host }) => host)), new Set([WILDCARD, "a.b.example.com", "example.com"]));
});

test("a host has a certificate at every commit while the wildcard comes and goes", async (t) => {
  const { ca, cluster, nextChain } = await dnsStage(t);
  await cluster.route("shop", {});
  await nextChain();
  const states = new Set<State>();
  cluster.store.subscribe(() => void states.add(cluster.status().state));
  await cluster.route("any", { hosts });
  assert.equal(await nextChain(), cluster.certificate(WILDCARD)?.chainPem);
  await cluster.remove("any");
  await nextChain(MINUTE_MS);
  assert.deepEqual([ca.orders.map(({ host }) => host), [...states]], [[HOST, WILDCARD, HOST], [State.VALID]]);
});

test("recreating the wildcard's service orders nothing, even under a new leader", async (t) => {
  const { ca, clock, cluster, lead, nextChain } = await dnsStage(t);
  await cluster.route("any", { hosts });
  await cluster.route("shop", {});
  await nextChain();
  await cluster.remove("any");
  await clock.advance(MINUTE_MS);
  await lead();
  await clock.advance(30 * MINUTE_MS);
  await cluster.route("again", { hosts });
  await clock.advance(HOUR_MS);
  assert.equal(ca.orders.length, 1);
});

test("once DNS-01 is off, a host gets its own certificate before the wildcard's expires", async (t) => {
  const { ca, clock, cluster, nextChain } = await dnsStage(t);
  ca.lifetimeMs = HOUR_MS;
  await cluster.route("shop", { hosts: [HOST, WILDCARD] });
  await nextChain();
  const { expiresAtMs } = cluster.status();
  await cluster.setAcme({ ...ACME, dns: AcmeDns.create() });
  await nextChain(MINUTE_MS);
  assert.ok(clock.now() < expiresAtMs);
});

for (const kind of ["is from the previous CA", "is due for renewal"])
  test(`a stored wildcard that ${kind} does not replace a host's certificate`, async (t) => {
    const { ca, clock, cluster, nextChain, until } = await dnsStage(t);
    await cluster.route("any", { hosts });
    await until(() => cluster.status({}, WILDCARD).state === State.VALID);
    await cluster.remove("any");
    await clock.advance(MINUTE_MS);
    if (kind === "is due for renewal") await clock.advance(8 * HOUR_MS);
    else await cluster.setAcme({ ...ACME, directoryUrl: "https://production.test/dir" });
    await cluster.route("shop", {});
    await nextChain();
    await cluster.route("again", { hosts });
    const chains = new Set<string | undefined>();
    cluster.store.subscribe(() => void chains.add(cluster.certificate(HOST)?.chainPem));
    await until(() => cluster.certificate(HOST)?.chainPem === ca.orders[2]?.chain);
    assert.ok(!chains.has(ca.orders[0]?.chain));
  });

test("a new host under an expired wildcard reports the expiry", async (t) => {
  const { clock, cluster, until } = await stage(t);
  const { certPem, keyPem } = await pair({ names: hosts, fromMs: clock.now(), untilMs: clock.now() + HOUR_MS });
  const spec = FileSpec.create({ name: "own" });
  await cluster.control.createFile({ kind: FileKind.SECRET, spec, data: Buffer.from(certPem + keyPem) }, LOCAL);
  await cluster.route("any", { hosts, tls: Tls.SECRET, certSecret: "own" });
  await clock.advance(2 * HOUR_MS);
  await cluster.route("shop", {});
  await until(() => cluster.certificate(HOST) !== undefined);
  assert.equal(cluster.status().state, State.FAILED);
  assert.match(cluster.status().message, /\*\.example\.com, which has expired/);
});

test("an own wildcard is shared, except with hosts that have or require a certificate from ACME", async (t) => {
  const { ca, cluster, nextChain, until } = await stage(t);
  const { certPem, keyPem } = await pair({ names: hosts });
  const spec = FileSpec.create({ name: "own" });
  await cluster.control.createFile({ kind: FileKind.SECRET, spec, data: Buffer.from(certPem + keyPem) }, LOCAL);
  await cluster.setAcme(ACME);
  await cluster.route("shop", {});
  const ordered = await nextChain();
  await cluster.route("any", { hosts, tls: Tls.SECRET, certSecret: "own" });
  await cluster.route("new", { hosts: ["new.example.com"] }, { hosts: ["acme.example.com"], tls: Tls.ACME });
  await until(() => ca.issued === 2);
  assert.deepEqual(
    [HOST, "new.example.com"].map((host) => cluster.certificate(host)?.chainPem),
    [ordered, certPem],
  );
  assert.deepEqual(
    ca.orders.map(({ host }) => host),
    [HOST, "acme.example.com"],
  );
});

test("an internal wildcard is shared only without ACME, and its copy outlasts its route", async (t) => {
  const { ca, cluster, nextChain, until } = await stage(t);
  await cluster.route("shop", {});
  await cluster.route("any", { hosts, tls: Tls.INTERNAL });
  assert.equal(await nextChain(0), cluster.certificate(WILDCARD)?.chainPem);
  await cluster.remove("any");
  await until(() => cluster.status().message.includes("has no route"));
  assert.equal(cluster.status().state, State.VALID);
  await cluster.route("any", { hosts, tls: Tls.INTERNAL });
  await until(() => cluster.status().message === "");
  await cluster.setAcme(ACME);
  assert.equal(await nextChain(), ca.orders[0]?.chain);
});

test("a wildcard that an earlier release stored leaves its hosts on plain HTTP", async (t) => {
  const { clock, cluster, until } = await stage(t);
  await cluster.route("any", { hosts, tls: Tls.INTERNAL });
  await until(() => cluster.status({}, WILDCARD).state === State.VALID, 0);
  const stored = cluster.certificate(WILDCARD) ?? assert.fail();
  await cluster.store.update((tx) => tx.certificates.update({ ...stored, shareable: undefined }));
  await cluster.route("shop", {});
  await clock.advance(MINUTE_MS);
  assert.equal(cluster.status().state, State.NONE);
});
