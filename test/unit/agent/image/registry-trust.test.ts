// Tests that neither a DNS answer nor a registry can turn off TLS verification for another server, or send a pull to
// the node's own addresses. Every server is a mock on loopback.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createSecureContext } from "node:tls";
import { isNodeLocal } from "../../../../agent/image/registry/address-rule.ts";
import { Certificates } from "../../../../agent/image/registry/certificates.ts";
import { checkReferrals } from "../../../../agent/image/registry/check-referrals.ts";
import type { RegistryClientOptions } from "../../../../agent/image/registry/client.ts";
import { connectionError } from "../../../../agent/image/registry/connection-error.ts";
import { Endpoints } from "../../../../agent/image/registry/endpoints.ts";
import { parseImageReference } from "../../../../proto/model/image/reference.ts";
import { makeCertificates } from "../../../support/registry/certificates.ts";
import { bytesOf, loginOf, testClient } from "../../../support/registry/client.ts";
import { type MockOptions, reply, startMockRegistry } from "../../../support/registry/mock-registry.ts";
import { sampleImage } from "../../../support/registry/sample-image.ts";
import { startSocksProxy } from "../../../support/servers/socks-proxy.ts";

const signal = new AbortController().signal;
const image = sampleImage();
const { caPem, server: tls } = await makeCertificates({ names: ["localhost", "r.test"] });
const loopback = () => Promise.resolve(["127.0.0.1"]);
const webAt = (host: string) => parseImageReference(`${host}/library/web:1`);

async function serve(t: TestContext, options: MockOptions = {}) {
  const registry = await startMockRegistry(options);
  t.after(() => registry.close());
  registry.content.add("library/web", "1", image);
  return { ...registry, port: Number(new URL(registry.url).port) };
}

/** Proxy settings under which every name except localhost is a remote server: the mock at `port`. */
async function remote(t: TestContext, port: number): Promise<RegistryClientOptions["environment"]> {
  const url = `socks5://${(await startSocksProxy(t, port)).host}`;
  return { HTTP_PROXY: url, HTTPS_PROXY: url };
}

test("an unverified connection goes to the addresses that made it so, whatever DNS answers later", async (t) => {
  const other = await serve(t, { access: { kind: "basic", username: "anna", password: "a" } });
  let lookups = 0;
  const resolve = () => Promise.resolve([lookups++ === 0 ? "127.0.0.2" : "127.0.0.1"]);
  const host = `r.test:${other.port}`;
  const { client } = testClient({ resolve });
  await assert.rejects(client.logIn(loginOf(host, "anna", "a"), signal), /127\.0\.0\.2.*connection refused/);
  assert.deepEqual(other.calls(), []);
});

test("a proxy, which would resolve the name again, is not used for such a connection", async (t) => {
  const other = await serve(t);
  const { HTTP_PROXY } = await remote(t, other.port);
  const { client } = testClient({ resolve: () => Promise.resolve(["127.0.0.2"]), environment: { HTTP_PROXY } });
  await assert.rejects(client.resolve(webAt(`r.test:${other.port}`), undefined, signal), /connection refused/);
  assert.deepEqual(other.calls(), []);
});

test("a registry that is named by an address in a listed range is not pinned, so it keeps its proxy", async () => {
  const endpoints = new Endpoints({
    settings: { mirrors: [], insecure: ["192.0.2.0/24"] },
    environment: {},
    hub: "",
    certificates: new Certificates("/nonexistent"),
    resolve: () => Promise.resolve(["192.0.2.1"]),
  });
  const [byAddress, byName] = [await endpoints.registry("192.0.2.1:5000"), await endpoints.registry("r.test")];
  assert.deepEqual([byAddress.route.isListed, byAddress.route.addresses], [true, undefined]);
  assert.deepEqual(byName.route.addresses, ["192.0.2.1"]);
});

test("a loopback registry's token server and storage are verified", async (t) => {
  const other = await serve(t, { tls });
  const environment = await remote(t, other.port);
  const { client } = testClient({ environment });
  const access = { kind: "token", username: "anna", password: "a", realm: "https://auth.test/token" } as const;
  const guarded = await serve(t, { access });
  await assert.rejects(client.logIn(loginOf(guarded.host, "anna", "a"), signal), /--insecure-registry auth.test/);
  const open = await serve(t);
  open.change(/manifests/, (_, { path }) => reply(307, { location: `https://storage.test${path}` }), 9);
  await assert.rejects(client.resolve(webAt(open.host), undefined, signal), /--insecure-registry storage.test/);
  assert.deepEqual(other.calls(), []);
});

test("a name that only resolves to loopback does not turn off verification for its token server", async (t) => {
  const other = await serve(t, { tls });
  const access = { kind: "token", username: "anna", password: "a", realm: "https://auth.test/token" } as const;
  const host = `r.test:${(await serve(t, { access })).port}`;
  const environment = { ...(await remote(t, other.port)), NO_PROXY: "r.test" };
  const { client } = testClient({ environment, resolve: loopback });
  await assert.rejects(client.logIn(loginOf(host, "anna", "a"), signal), /--insecure-registry auth.test/);
  assert.deepEqual(other.calls(), []);
});

test("a server that a listed registry names is verified, unless it is listed too", async (t) => {
  const [registry, other] = [await serve(t), await serve(t, { tls })];
  registry.change(/manifests/, (_, { path }) => reply(307, { location: `https://storage.test${path}` }), 99);
  const environment = await remote(t, other.port);
  const pull = (insecure: readonly string[], more: Partial<RegistryClientOptions> = {}) => {
    const settings = { mirrors: [], insecure: [registry.host, ...insecure] };
    return testClient({ environment, settings, ...more }).client.resolve(webAt(registry.host), undefined, signal);
  };
  await assert.rejects(pull([]), /unknown authority/);
  await assert.rejects(pull([], { forbids: () => false }), /unknown authority/);
  assert.deepEqual(other.calls(), []);
  await pull(["storage.test"]);
});

test("a remote registry cannot send a pull to the node's loopback address, unless that server is listed", async (t) => {
  const [registry, inner] = [await serve(t), await serve(t)];
  const environment = await remote(t, registry.port);
  const clientWith = (...listed: string[]) =>
    testClient({ environment, settings: { mirrors: [], insecure: ["r.test", ...listed] } }).client;
  const [{ bytes, digest, mediaType } = assert.fail()] = image.blobs;
  const blob = { digest, mediaType, sizeBytes: bytes.length };
  const read = (client = clientWith(), descriptor = blob) =>
    bytesOf(client.origin(webAt("r.test"), undefined).blob(descriptor, { from: 0 }, signal));
  const urls = [`${inner.url}/v2/library/web/blobs/${digest}`];
  const foreign = { ...blob, mediaType: "application/vnd.docker.image.rootfs.foreign.diff.tar.gzip", urls };
  const fromRegistry = await read(clientWith(), foreign);
  assert.deepEqual(fromRegistry, Buffer.from(bytes));
  let target = "";
  registry.change(/blobs/, (_, { path }) => reply(307, { location: `http://${target}${path}` }), 99);
  for (target of [inner.host, `localhost:${inner.port}`])
    await assert.rejects(read(), new RegExp(`loopback or link-local.* --insecure-registry ${target}$`));
  assert.deepEqual(inner.calls(), []);
  assert.deepEqual(await read(clientWith(target)), Buffer.from(bytes));
});

test("a remote registry cannot refer to loopback, even with a valid certificate", async (t) => {
  const verified = { id: "test", isVerified: true, context: createSecureContext({ ca: caPem }) };
  t.mock.method(Certificates.prototype, "verified", () => Promise.resolve(verified));
  const [registry, plain, valid] = [await serve(t, { tls }), await serve(t), await serve(t, { tls })];
  const invalid = await serve(t, { tls: (await makeCertificates()).server });
  const environment = await remote(t, registry.port);
  let target = "";
  registry.change(/manifests/, (_, { path }) => reply(307, { location: `${target}${path}` }), 99);
  const pull = async (url: string, options: Partial<RegistryClientOptions> = {}): Promise<void> => {
    target = url;
    await testClient({ environment, ...options }).client.resolve(webAt("r.test"), undefined, signal);
  };
  const secure = `https://localhost:${valid.port}`;
  const forbidden = /loopback or link-local/;
  for (const url of [plain.url, invalid.url]) await assert.rejects(pull(url), forbidden);
  for (const url of [plain.url, secure])
    for (const options of [{}, { forbids: isNodeLocal }]) await assert.rejects(pull(url, options), forbidden);
  assert.deepEqual([...plain.calls(), ...valid.calls(), ...invalid.calls()], []);
});

test("the error for a token server names the directory and the flag that make it work", async (t) => {
  const other = await serve(t, { tls });
  const access = { kind: "token", username: "anna", password: "a", realm: "https://r.test:8443/token" } as const;
  const { host } = await serve(t, { access });
  const { client } = testClient({ environment: await remote(t, other.port) });
  const fix = `certs.d/${host}/ca.crt, or start tsswarmd with --insecure-registry r.test:8443$`;
  await assert.rejects(client.logIn(loginOf(host, "anna", "a"), signal), new RegExp(fix));
  for (const code of ["CERT_NOT_YET_VALID", "CERT_SIGNATURE_FAILURE", "CERT_HAS_EXPIRED"]) {
    const { message } = connectionError(Object.assign(new Error("bad"), { code }), "GET", new URL(access.realm));
    assert.match(message, /--insecure-registry r.test:8443$/);
  }
});

test("an upgrade's check fails only for a token server or storage that needs its own flag", async (t) => {
  const other = await serve(t, { tls });
  const access = { kind: "token", username: "anna", password: "a", realm: "https://r.test:8443/token" } as const;
  const [withTokens, withStorage, plain] = [await serve(t, { access }), await serve(t), await serve(t)];
  withStorage.change(/blobs/, (_, { path }) => reply(307, { location: `https://storage.test${path}` }), 99);
  const environment = await remote(t, other.port);
  const id = `sha256:${"0".repeat(64)}`;
  const check = (host: string, insecure: readonly string[] = []): Promise<void> => {
    const { client: registries } = testClient({ environment, settings: { mirrors: [], insecure } });
    const deps = { registries, clock: registries.options.clock, loginsFor: () => Promise.resolve([]) };
    return checkReferrals(
      [{ id: image.blobs[0]?.digest ?? "", repoDigests: [`${host}/library/web@${id}`] }],
      deps,
      signal,
    );
  };
  await assert.rejects(check(withTokens.host), /this release cannot pull .*--insecure-registry r.test:8443$/);
  await assert.rejects(check(withStorage.host), /--insecure-registry storage.test$/);
  await check(withStorage.host, ["storage.test"]);
  await check(plain.host);
  await check("untrusted.test");
});
