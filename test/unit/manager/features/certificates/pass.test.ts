// Tests which hosts get a certificate, the ACME settings, and what monitoring and watchers see of certificates.

import assert from "node:assert/strict";
import { test } from "node:test";
import { certificateFamilies } from "../../../../../manager/features/certificates/health.ts";
import { redactedState } from "../../../../../manager/features/history/redact.ts";
import { Certificate } from "../../../../../proto/gen/certificates.ts";
import { UpdateClusterRequest } from "../../../../../proto/gen/control.ts";
import { RouteConfig, RouteConfig_Tls as Tls, RouterConfig } from "../../../../../proto/gen/route-specs.ts";
import { CertificateStatus_State as State } from "../../../../../proto/gen/routes.ts";
import { withMeta } from "../../../../../proto/model/service/stack.ts";
import { HOST } from "../../../../support/clusters/certificate-cluster.ts";
import { LOCAL, refusal } from "../../../../support/clusters/network-control.ts";
import { type Body, hookAt } from "../../../../support/fixtures/webhooks.ts";
import { ACME, HOUR_MS, MINUTE_MS, stage } from "./fake-ca.ts";

const EAB_KEY = "c2VjcmV0LXNlY3JldC1zZWNyZXQ";

test("each host with a source has one certificate, including the dashboard's", async (t) => {
  const { clock, cluster } = await stage(t);
  const hosts = (): readonly string[] =>
    cluster.store
      .view()
      .certificates.all()
      .map(({ host }) => host)
      .sort();
  await cluster.route("shop", { hosts: [HOST, "*.example.com"] }, { hosts: ["plain.example.com"], tls: Tls.NONE });
  await cluster.route("api", { path: "/api" }, { hosts: ["acme.example.com"], tls: Tls.ACME });
  await clock.advance(1_000);
  assert.deepEqual(hosts(), ["acme.example.com"]);
  assert.partialDeepStrictEqual(cluster.status({ tls: Tls.ACME }, "acme.example.com"), { state: State.FAILED });
  assert.match(cluster.status().message, /--acme-agree-tos/);
  await cluster.setAcme(ACME);
  const dashboard = { ...RouteConfig.create(), hosts: ["team.example.com"] };
  await cluster.store.update((tx) => {
    for (const each of tx.clusters.all())
      tx.clusters.update({ ...each, spec: { ...each.spec, router: { ...RouterConfig.create(), dashboard } } });
  });
  await clock.advance(1_000);
  assert.deepEqual(hosts(), ["acme.example.com", HOST, "team.example.com"]);
  assert.match(cluster.status({}, "*.example.com").message, /cannot issue a wildcard/);
});

test("only the thousand most recently used certificates are retained", async (t) => {
  const { clock, cluster, until } = await stage(t);
  const about = { source: Tls.ACME, chainPem: "chain", expiresAtMs: clock.now() + HOUR_MS };
  for (let from = 0; from < 1_005; from += 67)
    await cluster.store.update((tx) => {
      for (let n = from; n < from + 67; n += 1) {
        const unusedSinceMs = clock.now() - n;
        tx.certificates.create(withMeta(Certificate.create({ ...about, id: `x${n}`, host: `h${n}`, unusedSinceMs })));
      }
    });
  await until(() => cluster.store.view().certificates.count() === 1_000);
  assert.deepEqual([cluster.certificate("h999")?.host, cluster.certificate("h1000")], ["h999", undefined]);
});

test("ACME settings are validated, survive an update that omits them, and take the EAB key with them", async (t) => {
  const { cluster } = await stage(t);
  const keys = (): readonly string[] =>
    cluster.store
      .view()
      .issuers.all()
      .map(({ key }) => key);
  const rejects = (change: Promise<void>, text: RegExp): Promise<void> =>
    assert.rejects(change, refusal("InvalidArgument", text));
  await rejects(cluster.setAcme({ directoryUrl: "http://ca.test/dir" }), /must be https/);
  await rejects(cluster.setAcme({ email: "a@b.test,c@d.test" }), /one address/);
  await rejects(cluster.setAcme({ caPem: "text" }), /no certificate/);
  await rejects(cluster.setAcme({ eabKeyId: "team" }), /needs both/);
  await rejects(cluster.setAcme(ACME, EAB_KEY), /needs both/);
  await rejects(cluster.setAcme({ eabKeyId: "team" }, "not a key"), /base64url/);
  await cluster.setAcme({ ...ACME, eabKeyId: "team" }, EAB_KEY);
  const { meta, spec } = await cluster.control.getCluster({}, LOCAL);
  assert.ok(meta !== undefined && spec !== undefined);
  const request = { ...UpdateClusterRequest.create(), version: meta.version, spec: { ...spec, acme: undefined } };
  assert.deepEqual([(await cluster.control.updateCluster(request, LOCAL)).spec?.acme, keys()], [spec.acme, [EAB_KEY]]);
  await cluster.setAcme({});
  assert.deepEqual([(await cluster.control.getCluster({}, LOCAL)).spec?.acme, keys()], [undefined, []]);
});

test("watches and history show no key, even during a renewal", async (t) => {
  const { ca, cluster, nextChain, until } = await stage(t);
  await cluster.setAcme({ ...ACME, eabKeyId: "team" }, EAB_KEY);
  await cluster.route("shop", {});
  await nextChain();
  ca.isReachable = () => false;
  const gate = Promise.withResolvers<undefined>();
  ca.intercept = (step) => (step === "validate" ? gate.promise : undefined);
  await until(() => cluster.certificate()?.order !== undefined, 10 * MINUTE_MS);
  let shown = JSON.stringify(redactedState(cluster.store.view()));
  for await (const page of cluster.control.watch({ kinds: [], serviceId: "", includePresent: true }, LOCAL)) {
    shown += JSON.stringify(page);
    break;
  }
  gate.resolve(undefined);
  assert.equal(shown.split("BEGIN CERTIFICATE").length - 1, 2);
  assert.doesNotMatch(shown, new RegExp(`PRIVATE KEY|${EAB_KEY}`));
});

test("a renewal that keeps failing raises alerts until it succeeds, and shows in the metrics", async (t) => {
  const { ca, clock, cluster, nextChain } = await stage(t);
  await cluster.control.setWebhook({ ...hookAt("a"), events: ["certificate"] }, LOCAL);
  const texts = (): readonly string[] =>
    cluster.store
      .view()
      .webhookMessages.all()
      .toSorted((a, b) => a.meta.version - b.meta.version)
      .map(({ body }) => (JSON.parse(body) as Body).text);
  await cluster.setAcme(ACME);
  await cluster.route("shop", {});
  await nextChain();
  const { expiresAtMs = 0 } = cluster.certificate() ?? {};
  ca.isReachable = () => false;
  await clock.advance(6 * HOUR_MS + 3 * MINUTE_MS);
  assert.deepEqual(texts(), []);
  assert.deepEqual(
    certificateFamilies(cluster.store.view()).map(({ points }) => points),
    [expiresAtMs / 1_000, 2].map((value) => [{ labels: { host: HOST, source: "acme" }, value }]),
  );
  await clock.advance(3 * HOUR_MS);
  assert.equal(cluster.status().state, State.EXPIRED);
  ca.isReachable = () => true;
  await nextChain(MINUTE_MS);
  await clock.advance(10 * MINUTE_MS);
  assert.match(
    texts().join("\n"),
    /^\[FIRING\] certificate `shop.example.com` needs attention: `port 80.*\n.*it expires at.*\n.*it expired at.*\n\[RESOLVED\].*$/,
  );
});
