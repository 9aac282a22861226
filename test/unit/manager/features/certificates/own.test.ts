// Tests users' own certificates: the PEM that is accepted, renewal through secrets, and whose key is served.

import assert from "node:assert/strict";
import { createPrivateKey, generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import { readBundle } from "../../../../../manager/mechanisms/routing/certificates/bundle.ts";
import { checkOwnCertificate } from "../../../../../manager/mechanisms/routing/certificates/own.ts";
import { routeWarnings } from "../../../../../manager/lifecycle/routes/sources.ts";
import { certificateNotes } from "../../../../../manager/features/why/certificates.ts";
import { FileKind, type SetFileResponse } from "../../../../../proto/gen/files.ts";
import { RouteConfig, RouteConfig_Tls as Tls } from "../../../../../proto/gen/route-specs.ts";
import { CertificateStatus_State as State } from "../../../../../proto/gen/routes.ts";
import { FileSpec } from "../../../../../proto/gen/specs.ts";
import { HOST } from "../../../../support/clusters/certificate-cluster.ts";
import { LOCAL, refusal } from "../../../../support/clusters/network-control.ts";
import { ACME, type Stage, stage } from "./fake-ca.ts";
import { DAY_MS, START_MS, type Subject, pair, testRoot } from "./pem.ts";

const kind = FileKind.SECRET;
const OWN = { tls: Tls.SECRET, certSecret: "site" };

async function both(subject: Partial<Subject> = {}): Promise<string> {
  const { certPem, keyPem } = await pair({ names: [HOST], ...subject });
  return certPem + keyPem + (await testRoot()).certPem;
}

async function create({ cluster }: Stage, name: string, content: string | Buffer): Promise<void> {
  await cluster.control.createFile({ kind, spec: FileSpec.create({ name }), data: Buffer.from(content) }, LOCAL);
}

function set({ cluster }: Stage, ref: string, content: string): Promise<SetFileResponse> {
  return cluster.control.setFile({ kind, ref, data: Buffer.from(content) }, LOCAL);
}

test("PEM is normalized however it was saved", async (t) => {
  const middle = await pair({ names: [], commonName: "middle", isCa: true });
  const leaf = await pair({ names: [HOST] }, middle);
  const stranger = await pair({ names: [], commonName: "stranger" });
  const key = createPrivateKey(leaf.keyPem).export({ type: "sec1", format: "pem" });
  const parts = [(await testRoot()).certPem, key, middle.certPem, stranger.certPem, leaf.certPem];
  const text = parts.map((part) => `Bag Attributes\n  friendlyName: x\n${part}\n`).join("");
  const windows = `\uFEFF${text.replaceAll("\n", " \r\n\r\n")}`;
  for (const content of [text, windows, Buffer.from(windows, "utf16le"), text.replaceAll("\n", "")]) {
    const s = await stage(t);
    await create(s, "site", content);
    await s.cluster.route("shop", OWN);
    assert.equal(await s.nextChain(), leaf.certPem + middle.certPem);
    assert.equal(s.cluster.certificate()?.keyPem, leaf.keyPem);
  }
});

test("unusable PEM is rejected with its reason", async () => {
  const { certPem, keyPem } = await pair({ names: [HOST] });
  const locked = (type: "pkcs8" | "sec1"): string =>
    createPrivateKey(keyPem).export({ type, format: "pem", cipher: "aes-128-cbc", passphrase: "x" });
  const weak = generateKeyPairSync("rsa", { modulusLength: 1_024 }).privateKey.export({ type: "pkcs8", format: "pem" });
  const names = Array.from({ length: 500 }, (_, index) => `host-${index}.example.com`);
  const cases: readonly (readonly [string, RegExp])[] = [
    [keyPem, /no "BEGIN CERTIFICATE"/],
    [certPem, /no "BEGIN PRIVATE KEY"/],
    [certPem + keyPem + keyPem, /more than one/],
    [certPem + locked("pkcs8"), /encrypted/],
    [certPem + locked("sec1"), /encrypted/],
    [certPem.replace("MII", "AAA") + keyPem, /certificate is damaged/],
    [keyPem + certPem + certPem.slice(0, 200), /truncated/],
    [certPem + keyPem.replace("MIG", "AAA"), /key is damaged/],
    [certPem + (await pair({ names: [HOST] })).keyPem, /does not match/],
    [Object.values(await pair({ names: [HOST] }, undefined, weak)).join(""), /key too small/],
    [await both({ names }), /routers accept 14336/],
  ];
  for (const [text, reason] of cases) {
    const found = readBundle({ chain: text, key: text });
    assert.match(found.kind === "bundle" ? "accepted" : found.reason, reason);
  }
});

test("a route needs a secret whose certificate covers each of its hosts", async (t) => {
  const s = await stage(t);
  await create(s, "site", await both({ names: ["*.example.com", "a.example.org"], commonName: "cn.example.net" }));
  const check = (host: string, certSecret = "SITE"): void =>
    checkOwnCertificate(s.cluster.store.view(), { ...RouteConfig.create(), hosts: [HOST, host], certSecret });
  for (const host of ["*.example.com", "b.example.com", "a.example.org"]) check(host);
  for (const host of ["example.com", "a.b.example.com", "*.example.org", "cn.example.net"])
    assert.throws(() => check(host), refusal("InvalidArgument", /do not cover/));
  assert.throws(() => check(HOST, "other"), refusal("InvalidArgument", /secret not found: other/));
});

test("secret set renews a certificate or is rejected, and secret rm waits for the route's removal", async (t) => {
  const s = await stage(t);
  await create(s, "site", await both());
  await s.cluster.route("shop", OWN);
  const first = await s.nextChain();
  const bad = [
    "text",
    await both({ names: ["other.example.com"] }),
    await both({ fromMs: START_MS - 91 * DAY_MS }),
    await both({ fromMs: START_MS + DAY_MS }),
  ];
  for (const content of bad)
    await assert.rejects(set(s, "site", content), refusal("InvalidArgument", /cannot serve route shop.example.com/));
  await s.clock.advance(1_000);
  assert.equal(s.cluster.certificate()?.chainPem, first);
  const renewed = await both();
  await set(s, "site", renewed);
  await s.until(() => renewed.startsWith(s.cluster.certificate()?.chainPem ?? "none"));
  const remove = (): Promise<unknown> => s.cluster.control.removeFile({ kind, ref: "site" }, LOCAL);
  await assert.rejects(remove(), refusal("InvalidArgument", /in use by the following service: shop/));
  await s.cluster.remove("shop");
  await remove();
  await s.until(() => s.cluster.certificate() === undefined);
});

test("a certificate and key in two secrets are replaced one at a time", async (t) => {
  const s = await stage(t);
  const [first, second] = [await pair({ names: [HOST] }), await pair({ names: [HOST] })];
  await create(s, "site", first.certPem);
  await create(s, "key", first.keyPem);
  await s.cluster.route("shop", { ...OWN, keySecret: "key" });
  await s.nextChain();
  assert.match(
    (await set(s, "site", second.certPem + (await testRoot()).certPem)).warnings.join(),
    /until you also set secret key/,
  );
  await s.until(() => s.cluster.status().message.includes("does not match"));
  assert.partialDeepStrictEqual(s.cluster.certificate(), { chainPem: first.certPem, keyPem: first.keyPem });
  assert.deepEqual((await set(s, "key", second.keyPem)).warnings, []);
  await s.until(() => s.cluster.certificate()?.keyPem === second.keyPem);
  assert.partialDeepStrictEqual(s.cluster.status(), { state: State.VALID, message: "" });
});

test("a host that changes its source keeps its certificate, unless another service takes it over", async (t) => {
  const s = await stage(t);
  s.ca.isReachable = () => false;
  await s.cluster.setAcme(ACME);
  await create(s, "site", await both());
  await s.cluster.route("shop", OWN);
  const own = await s.nextChain();
  await s.cluster.route("shop", {});
  await s.until(() => s.cluster.certificate()?.failure !== undefined);
  assert.partialDeepStrictEqual(s.cluster.certificate(), { chainPem: own, source: Tls.ACME });
  // No leader sees the host without a route.
  await s.cluster.stop();
  await s.cluster.remove("shop");
  await s.cluster.route("stranger", {});
  await s.lead();
  await s.until(() => s.cluster.certificate()?.keyPem === "");
  s.ca.isReachable = () => true;
  assert.notEqual(await s.nextChain(1_000), own);
});

test("a wrong or missing intermediate is served with a warning, and a private CA's full chain has none", async (t) => {
  const ca = { names: [], commonName: "middle", isCa: true };
  const [root, middle, rekeyed] = [await testRoot(), await pair(ca), await pair(ca)];
  const { certPem, keyPem } = await pair({ names: [HOST] }, middle);
  const s = await stage(t);
  await create(s, "site", await both());
  await s.cluster.route("shop", OWN);
  for (const [content, expected] of [
    [
      certPem + keyPem + rekeyed.certPem,
      /chain in secret site: .*lacks the issuer "CN=middle" and has an unrelated CA/,
    ],
    [certPem + keyPem + root.certPem, /lacks the issuer "CN=middle"/],
    [certPem + keyPem, /lacks the issuer "CN=middle", .*append its certificate/],
    [certPem + keyPem + rekeyed.certPem + middle.certPem + root.certPem, /^$/],
    [certPem + keyPem + middle.certPem, /^$/],
    [await both(), /^$/],
  ] as const) {
    const { warnings } = await set(s, "site", content);
    await s.clock.advance(1_000);
    const view = s.cluster.store.view();
    const service = view.services.get("shop") ?? assert.fail();
    const { message, state } = s.cluster.status(OWN);
    assert.equal(state, State.VALID);
    for (const texts of [
      [message],
      warnings,
      routeWarnings(view, service.spec),
      certificateNotes(view, service, s.clock.now()),
    ])
      assert.match(texts.join(), expected);
  }
});
