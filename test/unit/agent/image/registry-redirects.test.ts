// Tests the other servers that a pull may involve (token servers, redirect targets and mirrors), and which credentials
// each receives.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { checkRealm } from "../../../../agent/image/registry/realm.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { parseImageReference } from "../../../../proto/model/image/reference.ts";
import { loginOf, testClient } from "../../../support/registry/client.ts";
import type { MockAccess } from "../../../support/registry/mock-auth.ts";
import { type MockRegistry, reply, startMockRegistry } from "../../../support/registry/mock-registry.ts";
import { sampleImage } from "../../../support/registry/sample-image.ts";
import { startSocksProxy } from "../../../support/servers/socks-proxy.ts";

const signal = new AbortController().signal;
const image = sampleImage();
const { digest } = image.root;

async function serve(t: TestContext, access?: Partial<MockAccess>): Promise<MockRegistry> {
  const registry = await startMockRegistry(
    access === undefined ? {} : { access: { kind: "token", username: "anna", password: "a", ...access } },
  );
  t.after(() => registry.close());
  registry.content.add("library/web", "1", image);
  return registry;
}

const webAt = (host: string) => parseImageReference(`${host}/library/web:1`);
const portOf = ({ url }: MockRegistry): number => Number(new URL(url).port);
const passwordsAt = ({ requests }: MockRegistry): readonly string[] => [
  ...new Set(
    requests.flatMap(({ headers }) => /^Basic (.*)/.exec(String(headers["authorization"]))?.slice(1) ?? []).map(atob),
  ),
];

/** A client that reaches every host name at `registry`. */
async function clientVia(t: TestContext, registry: MockRegistry, insecure: readonly string[]) {
  const proxy = await startSocksProxy(t, portOf(registry));
  const environment = { HTTP_PROXY: `socks5://${proxy.host}`, HTTPS_PROXY: `socks5://${proxy.host}` };
  return { ...testClient({ environment, settings: { mirrors: [], insecure } }), environment, proxy };
}

test("validates a token server by its scheme and host, and by whether it gets credentials", async () => {
  const check = async (realm: string, { registry = "https://r.example/", hasCredentials = true } = {}) => {
    const isListed = ({ host }: URL): Promise<boolean> => Promise.resolve(host.startsWith("listed."));
    return (await checkRealm(realm, { registry: new URL(registry), hasCredentials, isListed })).href;
  };
  for (const realm of [
    "https://auth.example/t",
    "https://10.0.0.7/t",
    "https://r.example:8/t",
    "http://listed.example/",
  ])
    assert.equal(await check(realm), realm);
  assert.ok(await check("http://10.0.0.7:5000/t", { registry: "http://10.0.0.7:5000/" }));
  assert.ok(await check("http://localhost:5001/t", { registry: "https://127.0.0.1:5000/" }));
  for (const realm of ["http://r.example/t", "http://r.example:443/t"])
    assert.equal(await check(realm), "https://r.example/t");
  assert.ok(await check("http://r.example:8/t", { hasCredentials: false }));
  await assert.rejects(check("http://r.example:8/t"), /not sent to it without TLS.*--insecure-registry r.example:8$/);
  for (const hasCredentials of [true, false])
    for (const realm of ["http://auth.example/", "https://127.0.0.1/", "https://[::1]/", "https://169.254.1.1/", "/t"])
      await assert.rejects(check(realm, { hasCredentials }), /invalid token server .* for /, realm);
});

test("a token server on another plain port gets the password only if it is listed as insecure", async (t) => {
  const registry = await serve(t, { isPublic: true, realm: "http://r.test:8080/token" });
  const [reference, login] = [webAt("r.test:5000"), loginOf("r.test:5000", "anna", "a")];
  const { client, proxy } = await clientVia(t, registry, ["r.test:5000"]);
  assert.equal((await client.resolve(reference, undefined, signal)).digest, digest);
  assert.ok(proxy.targets.includes("r.test:8080"));
  await assert.rejects(client.resolve(reference, login, signal), /--insecure-registry r.test:8080/);
  assert.deepEqual(passwordsAt(registry), []);
  const listed = await clientVia(t, registry, ["r.test:5000", "r.test:8080"]);
  assert.equal((await listed.client.resolve(reference, login, signal)).digest, digest);
  assert.deepEqual(passwordsAt(registry), ["anna:a"]);
});

test("follows a token server's redirects, with the password only on its own host and where TLS is not needed", async (t) => {
  const registry = await serve(t, { isPublic: true, realm: "http://r.test/token" });
  const login = loginOf("r.test", "anna", "a");
  let movedTo = "";
  registry.change(/token(?!.*moved)/, (_, { path }) => reply(307, { location: `${movedTo}${path}&moved` }), Infinity);
  const resolveVia = async (origin: string, as?: typeof login) => {
    const { client, proxy } = await clientVia(t, registry, ["r.test", "other.test"]);
    movedTo = origin;
    const result = await client.resolve(webAt("r.test"), as, signal).then(({ digest }) => digest, String);
    return { result, others: [...new Set(proxy.targets)].filter((target) => !/^r.test:(80|443)$/.test(target)) };
  };
  assert.deepEqual(await resolveVia("", login), { result: digest, others: [] });
  assert.deepEqual(await resolveVia("http://other.test"), { result: digest, others: ["other.test:80"] });
  for (const [origin, message] of [
    ["http://other.test", /redirects to other.test, which is not sent credentials/],
    ["http://r.test:8080", /credentials are not sent to it without TLS/],
  ] as const) {
    const { result, others } = await resolveVia(origin, login);
    assert.match(result, message);
    assert.deepEqual(others, []);
  }
  registry.change(/token/, (_, { path }) => reply(307, { location: path }), Infinity);
  const { client } = await clientVia(t, registry, ["r.test"]);
  await assert.rejects(client.resolve(webAt("r.test"), login, signal), /too many redirects from r.test/);
});

test("pulls anonymously from a registry that another redirects to, and renews its token", async (t) => {
  const [front, target] = [await serve(t, { kind: "basic" }), await serve(t, { isPublic: true })];
  front.change(/manifests/, (_, { path }) => reply(307, { location: target.url + path }), Infinity);
  const [reference, login] = [webAt(front.host), loginOf(front.host, "anna", "a")];
  const { client } = testClient();
  assert.equal((await client.resolve(reference, login, signal)).digest, digest);
  await client.origin(reference, login).manifest(digest, signal);
  assert.equal(target.calls(/token/).length, 1);
  target.auth.endTokens();
  assert.equal((await client.resolve(reference, login, signal)).digest, digest);
  assert.deepEqual(passwordsAt(target), []);
  assert.ok(front.requests.every(({ headers }) => !String(headers["authorization"]).startsWith("Bearer")));
});

test("a private registry behind a redirect gets no password, and a login does not succeed anonymously", async (t) => {
  for (const access of [{ kind: "basic" }, { kind: "token" }, { isPublic: true }] as const) {
    const [front, target] = [await serve(t), await serve(t, access)];
    front.change(/^/, (_, { path }) => reply(307, { location: target.url + path }), Infinity);
    const login = loginOf(front.host, "anna", "a");
    const fix = new RegExp(`Credentials do not follow redirects: use ${target.host} in the image name`);
    await assert.rejects(testClient().client.logIn(login, signal), fix);
    if ("kind" in access) await assert.rejects(testClient().client.resolve(webAt(front.host), login, signal), fix);
    assert.deepEqual(passwordsAt(target), []);
  }
});

test("a mirror gets its own credentials if it requires them, and is otherwise skipped with a warning", async (t) => {
  const [hub, mirror] = [await serve(t), await serve(t, { username: "own", password: "m" })];
  const pull = async (password: string) => {
    const warnings: string[] = [];
    const { client } = testClient({
      settings: { mirrors: [`${mirror.url}/`], insecure: [] },
      hub: `${hub.url}/`,
      logger: { ...silentLogger, warn: (text) => void warnings.push(text) },
      mirrorLogins: (host) => Promise.resolve([loginOf(host, "own", password)]),
    });
    await client.origin(parseImageReference("web:1"), loginOf("docker.io", "anna", "a")).manifest(digest, signal);
    return warnings.join();
  };
  assert.equal(await pull("m"), "");
  assert.deepEqual([hub.calls(), passwordsAt(mirror)], [[], ["own:m"]]);
  assert.match(await pull("wrong"), /^mirror 127.* denied access.*run 'tsswarm login 127/);
  assert.equal(hub.calls(/manifests/).length, 1);
});

test("a plain HTTP mirror gets credentials only if it is listed as insecure", async (t) => {
  const [hub, mirror] = [await serve(t), await serve(t, { kind: "basic" })];
  const { environment } = await clientVia(t, mirror, []);
  for (const insecure of [[], ["mirror.test"]]) {
    const { client } = testClient({
      settings: { mirrors: ["http://mirror.test/"], insecure },
      environment,
      hub: `${hub.url}/`,
      mirrorLogins: (host) => Promise.resolve([loginOf(host, "anna", "a")]),
    });
    await client.origin(parseImageReference("web:1"), undefined).manifest(digest, signal);
    assert.deepEqual(passwordsAt(mirror), insecure.length === 0 ? [] : ["anna:a"]);
  }
});

test("an untrusted registry reaches no loopback server by its name, a redirect, a realm or a layer's URL", async (t) => {
  const local = await serve(t);
  const name = `local.test:${portOf(local)}`;
  let isTrusted = false;
  const clientOf = async (remote: MockRegistry) => {
    const { environment } = await clientVia(t, remote, []);
    return testClient({
      environment: { ...environment, NO_PROXY: "local.test" },
      settings: { mirrors: [], insecure: ["r.test:5000", name] },
      resolve: () => Promise.resolve(["127.0.0.1"]),
      trusts: () => Promise.resolve(isTrusted),
    }).client;
  };
  const remote = await serve(t);
  remote.change(
    /manifests/,
    () => ({ ...reply(307), headers: { location: `http://${name}/v2/library/web/manifests/1` } }),
    99,
  );
  const client = await clientOf(remote);
  const withRealm = await clientOf(await serve(t, { isPublic: true, realm: `http://${name}/token` }));
  const [moved, redirected] = [webAt(name), webAt("r.test:5000")];
  const denial = /local.test is a loopback or link-local address.*grant/;
  for (const reference of [moved, redirected])
    await assert.rejects(client.resolve(reference, undefined, signal), denial);
  await assert.rejects(withRealm.resolve(redirected, undefined, signal), denial);
  const layer = image.blobs[1] ?? assert.fail();
  const mediaType = "application/vnd.docker.image.rootfs.foreign.diff.tar.gzip";
  const foreign = { mediaType, digest: layer.digest, sizeBytes: layer.bytes.length, urls: [`http://${name}/layer`] };
  const read = (): Promise<unknown> =>
    Array.fromAsync(client.origin(redirected, undefined).blob(foreign, { from: 0 }, signal));
  await read();
  assert.deepEqual(local.calls(), []);
  isTrusted = true;
  for (const reference of [moved, redirected])
    assert.equal((await client.resolve(reference, undefined, signal)).digest, digest);
  await read();
  assert.ok(local.calls().includes("GET /layer"));
});
