// The leader's issuer and its ACME client against both pebbles on loopback. A small server stands in for the routers.

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { createServer } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { acmeRequester } from "../../deploy/daemon/outbound/acme-http.ts";
import { createRoot } from "../../manager/mechanisms/ca/authority.ts";
import { issueForHost } from "../../manager/mechanisms/ca/route-authority.ts";
import type { AcmeHttp } from "../../manager/features/certificates/acme.ts";
import { outside } from "../../manager/features/certificates/outside.ts";
import { aborted } from "../../proto/base/abort.ts";
import { systemClock } from "../../proto/base/clock.ts";
import { systemRandom } from "../../proto/base/random.ts";
import type { AcmeConfig } from "../../proto/gen/route-specs.ts";
import type { NormalizedCertificate } from "../../proto/model/routes/certificates.ts";
import { eventually } from "../cluster/support/timeouts.ts";
import { CertificateCluster, HOST } from "../support/clusters/certificate-cluster.ts";
import { addCluster } from "../support/manager/cluster-state.ts";
import { LOCAL } from "../support/clusters/network-control.ts";
import { makeCertificates } from "../support/registry/certificates.ts";
import { type Pebble, type PebbleOptions, startLocalPebble } from "./support/pebble.ts";
import { pebblePath, pebbleWithAriPath } from "./support/programs.ts";

const EAB_KEY = Buffer.alloc(32, 0xfb).toString("base64url");
const direct = acmeRequester(systemClock, () => Promise.resolve({}));

async function leading(t: TestContext): Promise<CertificateCluster> {
  const cluster = new CertificateCluster(systemClock);
  await addCluster(cluster.store);
  t.after(() => cluster.stop());
  await lead(cluster, direct);
  return cluster;
}

function lead(cluster: CertificateCluster, http: AcmeHttp): Promise<void> {
  return cluster.lead({ openAcme: outside(systemClock, http).openAcme });
}

async function withPebble(
  t: TestContext,
  options: PebbleOptions,
): Promise<{ cluster: CertificateCluster; pebble: Pebble; acme: Partial<AcmeConfig> }> {
  const cluster = await leading(t);
  const router = createServer(({ headers, url }, response) => {
    const stored = cluster.certificate(headers.host?.replace(/:.*/, ""));
    const isKnown = url === `/.well-known/acme-challenge/${stored?.challengeToken}`;
    response.writeHead(isKnown ? 200 : 404).end(stored?.challengeResponse);
  }).listen(0, "127.0.0.1");
  t.after(() => router.close());
  await once(router, "listening");
  const pebble = await startLocalPebble({ ...options, httpPort: (router.address() as AddressInfo).port });
  t.after(() => pebble.stop());
  const acme = { agreeTos: true, email: "ops@example.com", directoryUrl: pebble.directoryUrl, caPem: pebble.caPem };
  return { cluster, pebble, acme };
}

function until(
  cluster: CertificateCluster,
  isReached: (certificate: NormalizedCertificate) => boolean,
  host = HOST,
): Promise<NormalizedCertificate> {
  return eventually(
    () => [cluster.certificate(host)].find((each) => each !== undefined && isReached(each)),
    () => `${String(isReached)}: ${JSON.stringify(cluster.status({}, host))}`,
  );
}

const isIssued = ({ chainPem }: NormalizedCertificate): boolean => chainPem !== "";
const failsWith =
  (text: RegExp) =>
  ({ failure }: NormalizedCertificate): boolean =>
    text.test(failure?.message ?? "");

for (const [name, program] of Object.entries({ "pebble 2.4": pebblePath, "pebble 2.6": pebbleWithAriPath })) {
  test(`${name} issues one certificate per host with EAB, while it rejects nonces`, async (t) => {
    const options = { program: program(), eabKeys: { team: EAB_KEY }, rejectedNoncePercent: 25 };
    const { acme, cluster, pebble } = await withPebble(t, options);
    await cluster.setAcme(acme);
    await cluster.route("shop", {});
    await until(cluster, failsWith(/--acme-eab-kid/));
    await cluster.setAcme({ ...acme, eabKeyId: "team" }, EAB_KEY);
    const hosts = [HOST, `${"long".repeat(15)}.example.com`, ...["a", "b", "c", "d"].map((each) => `${each}.${HOST}`)];
    await cluster.route("shop", { hosts });
    for (const host of hosts) {
      const { chainPem } = await until(cluster, isIssued, host);
      const [leaf, issuer] = chainPem.split(/(?=-----BEGIN)/).map((pem) => new X509Certificate(pem));
      assert.equal(leaf?.checkHost(host), host);
      assert.ok(
        issuer?.verify(new X509Certificate(pebble.rootPem).publicKey) === true && leaf.verify(issuer.publicKey),
      );
    }
    assert.equal(pebble.issued(), hosts.length);
  });

  test(`${name} issues one certificate although every leader dies after a new request`, async (t) => {
    const { acme, cluster, pebble } = await withPebble(t, { program: program() });
    const seen = new Set<string>();
    const dying: AcmeHttp = async (request, signal) => {
      const response = await direct(request, signal);
      const step = `${request.method} ${new URL(request.url).pathname.split("/")[1]}`;
      if (seen.has(step)) return response;
      seen.add(step);
      void lead(cluster, dying);
      await aborted(signal);
      throw signal.reason;
    };
    await lead(cluster, dying);
    await cluster.setAcme(acme);
    await cluster.route("shop", {});
    await until(cluster, isIssued);
    assert.ok(seen.has("POST finalize-order") && seen.has("POST order-plz"), [...seen].join());
    assert.equal(pebble.issued(), 1);
  });
}

test("without ARI, a certificate is renewed with a new key before it expires", async (t) => {
  const { acme, cluster } = await withPebble(t, { lifetimeSeconds: 9 });
  await cluster.setAcme(acme);
  await cluster.route("shop", {});
  const first = await until(cluster, (each) => isIssued(each) && each.renewalCheckAtMs === 0);
  assert.ok(first.renewAtMs < first.expiresAtMs);
  await until(cluster, ({ chainPem, keyPem }) => chainPem !== first.chainPem && keyPem !== first.keyPem);
});

test("with ARI, the CA's window is read and the renewal names the certificate that it replaces", async (t) => {
  const { acme, cluster, pebble } = await withPebble(t, { program: pebbleWithAriPath(), lifetimeSeconds: 90 * 86_400 });
  const orders: { replaces?: string }[] = [];
  const windows: { readonly id: string; readonly start: string; readonly end: string }[] = [];
  await lead(cluster, async (request, signal) => {
    const response = await direct(request, signal);
    const { payload = "" } = JSON.parse(request.body ?? "{}") as { payload?: string };
    if (request.url.endsWith("/order-plz"))
      orders.push(JSON.parse(Buffer.from(payload, "base64url").toString()) as object);
    if (request.url.includes("renewalInfo") && response.status === 200) {
      const { suggestedWindow } = JSON.parse(response.body) as { suggestedWindow: { start: string; end: string } };
      windows.push({ id: request.url.replace(/.*\//, ""), ...suggestedWindow });
    }
    return response;
  });
  await cluster.setAcme(acme);
  await cluster.route("shop", {});
  const first = await until(cluster, (each) => isIssued(each) && each.renewalCheckAtMs > each.issuedAtMs);
  const { end, id, start } = windows[0] ?? assert.fail(pebble.log());
  assert.ok(Date.parse(start) <= first.renewAtMs && first.renewAtMs <= Date.parse(end));
  await cluster.store.update((tx) => tx.certificates.update({ ...first, renewAtMs: 1 }));
  await until(cluster, ({ chainPem }) => chainPem !== first.chainPem);
  assert.deepEqual(
    orders.map(({ replaces }) => replaces),
    [undefined, id],
  );
});

test("failures name their fix, and a new contact address reaches the CA", async (t) => {
  const { acme, cluster, pebble } = await withPebble(t, {});
  const host = "nowhere.example.com";
  await cluster.route("shop", { hosts: [host] });
  await cluster.setAcme({ ...acme, caPem: "" });
  await until(cluster, failsWith(/^cannot reach the CA at https:\/\/127.*unknown authority.*--acme-ca$/), host);
  await cluster.setAcme({ ...acme, directoryUrl: `${pebble.directoryUrl}-hushhush` });
  const { failure } = await until(cluster, failsWith(/status 404/), host);
  assert.doesNotMatch(failure?.message ?? "", /hushhush/);
  await cluster.setAcme(acme);
  await until(cluster, failsWith(/^port 80 of nowhere.example.com .*; the CA reports: .+/), host);
  await cluster.control.retryCertificate({ host }, LOCAL);
  await until(cluster, (each) => each.failure?.rejections === 2, host);
  await cluster.setAcme({ ...acme, email: "new@example.com" });
  await cluster.route("shop", {});
  await until(cluster, isIssued);
  const accounts = cluster.store.view().issuers.all();
  assert.deepEqual(
    accounts.filter(({ accountUrl }) => accountUrl !== "").map(({ email }) => email),
    ["new@example.com"],
  );
});

test("a rate limit, an oversized response and a link without TLS are stored as failures", async (t) => {
  const cluster = await leading(t);
  const { caPem, server: pair } = await makeCertificates();
  const server = createHttpsServer({ cert: pair.certPem, key: pair.keyPem }, ({ url }, response) => {
    const limited = { type: "urn:ietf:params:acme:error:rateLimited", detail: "too many\nrequests" };
    if (url === "/limited") response.writeHead(429, { "retry-after": "7200" }).end(JSON.stringify(limited));
    else if (url === "/large") response.end(" ".repeat(300_000));
    else response.end(JSON.stringify({ newNonce: "http://127.0.0.1/nonce", newAccount: "http://127.0.0.1/new" }));
  }).listen(0, "127.0.0.1");
  t.after(() => server.close());
  await once(server, "listening");
  const use = (path: string): Promise<void> =>
    cluster.setAcme({
      agreeTos: true,
      caPem,
      directoryUrl: `https://127.0.0.1:${(server.address() as AddressInfo).port}${path}`,
    });
  await cluster.route("shop", {});
  await use("/large");
  await until(cluster, failsWith(/larger than 256 KiB/));
  await use("/plain");
  await until(cluster, failsWith(/not an https:\/\/ URL/));
  const beforeMs = Date.now();
  await use("/limited");
  const { failure } = await until(cluster, failsWith(/^failed to register the account: too many.+requests$/));
  assert.ok((failure?.retryAtMs ?? 0) >= beforeMs + 7_200_000);
});

test("the library's own copy of the X.509 package does not disturb the cluster's CAs", async () => {
  await import("../../manager/features/certificates/acme-client.ts");
  const sources = { clock: systemClock, random: systemRandom };
  const root = await createRoot(sources);
  const { chain } = await issueForHost(sources, root, { host: HOST, lifetimeMs: 60_000 });
  assert.ok(new X509Certificate(chain).verify(new X509Certificate(root.certPem).publicKey));
});
