// Tests how a node connects to registries (TLS, plain HTTP, proxies and Hub mirrors), and its connection errors.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { type AddressInfo, type Server, connect, createServer } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { connectionError } from "../../../../agent/image/registry/connection-error.ts";
import { proxyFor } from "../../../../agent/image/registry/proxy.ts";
import { checkInsecure, checkMirror } from "../../../../agent/image/registry/settings.ts";
import { type ErrorCode, isSwarmError } from "../../../../proto/base/errors.ts";
import { parseImageReference } from "../../../../proto/model/image/reference.ts";
import { startSocksProxy } from "../../../support/servers/socks-proxy.ts";
import { spinUntil } from "../../../support/time/spin-until.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { type TestCertificates, makeCertificates } from "../../../support/registry/certificates.ts";
import { bytesOf, loginOf, testClient } from "../../../support/registry/client.ts";
import {
  type MockOptions,
  type MockRegistry,
  reply,
  startMockRegistry,
} from "../../../support/registry/mock-registry.ts";
import { type SampleImage, sampleImage } from "../../../support/registry/sample-image.ts";

const signal = new AbortController().signal;
const image = sampleImage();
const registries: MockRegistry[] = [];
const proxies: Server[] = [];
const folder = mkdtempSync(join(tmpdir(), "tsswarm-reach-"));
let certificates: TestCertificates;
before(async () => {
  certificates = await makeCertificates({ names: ["registry.test"] });
});
after(async () => {
  await Promise.all(registries.map((registry) => registry.close()));
  for (const proxy of proxies) proxy.close();
  rmSync(folder, { recursive: true, force: true });
});

async function serve(options: MockOptions = {}, held: SampleImage = image): Promise<MockRegistry> {
  const registry = await startMockRegistry(options);
  registries.push(registry);
  for (const repository of ["team/web", "library/web"]) registry.content.add(repository, "1", held);
  return registry;
}

async function refused(result: Promise<unknown>, code: ErrorCode, words: RegExp): Promise<void> {
  await assert.rejects(result, (error) => {
    assert.ok(isSwarmError(error, code), String(error));
    assert.match(error.message, words);
    return true;
  });
}

/** A proxy that routes every host to one loopback server and records the requests. */
async function proxyTo(target: MockRegistry): Promise<{ readonly url: string; readonly asked: readonly string[] }> {
  const asked: string[] = [];
  const server = createServer((socket) => {
    socket.on("error", () => socket.destroy());
    socket.once("data", (head) => {
      asked.push(String(head).split("\r\n", 1)[0] ?? "");
      const onward = connect(Number(target.host.split(":")[1]), "127.0.0.1", () => {
        if (asked.at(-1)?.startsWith("CONNECT") === true) socket.write("HTTP/1.1 200 OK\r\n\r\n");
        else onward.write(String(head).replace(/ http:\/\/[^/]*/, " "));
        onward.pipe(socket).pipe(onward);
      });
      onward.on("error", () => socket.destroy());
    });
  });
  proxies.push(server);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, asked };
}

test("connects to a loopback registry with unverified TLS, and falls back to plain HTTP", async () => {
  for (const options of [{}, { tls: certificates.server }]) {
    const registry = await serve(options);
    const reference = parseImageReference(`${registry.host}/team/web:1`);
    assert.equal((await testClient().client.resolve(reference, undefined, signal)).digest, image.root.digest);
  }
});

test("does not fall back to plain HTTP after one broken TLS connection", async () => {
  const registry = await serve({ tls: certificates.server });
  const said = "Client sent an HTTP request to an HTTPS server.\n";
  let handshakes = 0;
  const front = createServer((socket) => {
    socket.on("error", () => socket.destroy());
    socket.once("data", (head) => {
      if (head[0] !== 0x16) socket.end(`HTTP/1.0 400 Bad Request\r\n\r\n${said}`);
      else if (++handshakes === 1) socket.resetAndDestroy();
      else {
        const onward = connect(Number(registry.host.split(":")[1]), "127.0.0.1", () => {
          onward.write(head);
          onward.pipe(socket).pipe(onward);
        });
        onward.on("error", () => socket.destroy());
      }
    });
  });
  proxies.push(front);
  await new Promise<void>((resolve) => front.listen(0, "127.0.0.1", resolve));
  const reference = parseImageReference(`127.0.0.1:${(front.address() as AddressInfo).port}/team/web:1`);
  assert.equal((await testClient().client.resolve(reference, undefined, signal)).digest, image.root.digest);
});

test("rejects an invalid registry address before making any request", async () => {
  for (const host of ["localhost:99999", "1.2.3.4.5:5000"]) {
    const result = testClient().client.resolve(parseImageReference(`${host}/web:1`), undefined, signal);
    await refused(result, "InvalidArgument", new RegExp(`^invalid registry address "${host}": bad host or port`));
  }
});

test("trusts a registry behind a proxy through certs.d alone, and distinguishes the failures", async () => {
  const registry = await serve({ tls: certificates.server });
  const { url, asked } = await proxyTo(registry);
  const reference = parseImageReference("registry.test:5000/team/web:1");
  const options = { environment: { https_proxy: url }, certificatesDir: folder };
  const { client } = testClient(options);
  const unknown =
    /x509: certificate signed by unknown authority. Put .*certs\.d\/registry\.test:5000\/ca\.crt, or .*--insecure-registry registry\.test:5000/;
  await refused(client.resolve(reference, undefined, signal), "Unavailable", unknown);

  mkdirSync(join(folder, "registry.test:5000"));
  writeFileSync(join(folder, "registry.test:5000", "ca.crt"), certificates.caPem);
  assert.equal((await client.resolve(reference, undefined, signal)).digest, image.root.digest);
  assert.ok(asked.length > 0 && asked.every((line) => line.startsWith("CONNECT registry.test:5000 ")), String(asked));

  mkdirSync(join(folder, "other.test"));
  writeFileSync(join(folder, "other.test", "ca.crt"), certificates.caPem);
  const other = client.resolve(parseImageReference("other.test/team/web:1"), undefined, signal);
  await refused(other, "Unavailable", /x509: certificate is not valid for other\.test/);

  const insecure = testClient({ ...options, settings: { mirrors: [], insecure: ["third.test"] } }).client;
  const third = await insecure.resolve(parseImageReference("third.test/team/web:1"), undefined, signal);
  assert.equal(third.digest, image.root.digest);
});

test("trusts a certificate in ca.crt that is not a root, and only that one", async () => {
  const { url } = await proxyTo(await serve({ tls: certificates.server }));
  const { client } = testClient({ environment: { https_proxy: url }, certificatesDir: folder });
  const resolve = () => client.resolve(parseImageReference("registry.test:5001/team/web:1"), undefined, signal);
  mkdirSync(join(folder, "registry.test:5001"));
  writeFileSync(join(folder, "registry.test:5001", "ca.crt"), certificates.client.certPem);
  await refused(resolve(), "Unavailable", /unknown authority/);
  writeFileSync(join(folder, "registry.test:5001", "ca.crt"), certificates.server.certPem);
  assert.equal((await resolve()).digest, image.root.digest);
});

test("connects through a SOCKS5 proxy with a password, and still verifies the registry", async (t) => {
  const registry = await serve({ tls: certificates.server });
  const proxy = await startSocksProxy(t, Number(new URL(registry.url).port), "me:p@ss");
  const resolve = (login: string, host = "registry.test:5002") => {
    const environment = { HTTPS_PROXY: `socks5://${login}${proxy.host}` };
    const { client } = testClient({ environment, certificatesDir: folder });
    return client.resolve(parseImageReference(`${host}/team/web:1`), undefined, signal);
  };
  for (const host of ["registry.test:5002", "192.0.2.1"]) {
    mkdirSync(join(folder, host));
    writeFileSync(join(folder, host, "ca.crt"), certificates.caPem);
  }
  assert.equal((await resolve("me:p%40ss@")).digest, image.root.digest);
  await refused(resolve("me:p%40ss@", "192.0.2.1"), "Unavailable", /certificate is not valid for 192.0.2.1/);
  assert.deepEqual(proxy.targets, ["registry.test:5002", "192.0.2.1:443"]);
  await refused(resolve("me:hush@"), "Unavailable", /^(?!.*hush).*SOCKS proxy 127.*: wrong user or password/);
  await refused(resolve(""), "Unavailable", /SOCKS proxy 127.*: authentication required/);
  await refused(resolve(`me:${"x".repeat(256)}@`), "Unavailable", /SOCKS proxy 127.*: .* longer than 255 bytes/);
});

test("a request that waits for a silent proxy can be canceled", async () => {
  for (const scheme of ["http", "socks5"]) {
    const canceling = new AbortController();
    const ended: PromiseWithResolvers<void> = Promise.withResolvers();
    const proxy = createServer((socket) => {
      canceling.abort(new Error("canceled"));
      void ended.promise.then(() => socket.destroy());
    });
    proxies.push(proxy);
    await new Promise<void>((resolve) => proxy.listen(0, "127.0.0.1", resolve));
    const environment = { HTTPS_PROXY: `${scheme}://127.0.0.1:${(proxy.address() as AddressInfo).port}` };
    const { client } = testClient({ environment });
    let isSettled = false;
    const result = client.resolve(parseImageReference("registry.test/web"), undefined, canceling.signal);
    const rejected = assert.rejects(result, /canceled/).finally(() => (isSettled = true));
    await spinUntil(() => isSettled);
    ended.resolve();
    await rejected;
  }
});

test("an incomplete client key pair is an error that names the missing file", async () => {
  const reference = parseImageReference("half.test/team/web:1");
  mkdirSync(join(folder, "half.test"));
  for (const [name, other] of [
    ["client.cert", "client.key"],
    ["client.key", "client.cert"],
  ] as const) {
    writeFileSync(join(folder, "half.test", name), "");
    const { client } = testClient({ certificatesDir: folder, environment: { HTTPS_PROXY: "http://127.0.0.1:1" } });
    const words = new RegExp(`missing ${other} for client certificate .*half\\.test/${name}`);
    await refused(client.resolve(reference, undefined, signal), "FailedPrecondition", words);
    rmSync(join(folder, "half.test", name));
  }
});

test("reports a server without TLS when TLS is expected", async () => {
  const { url } = await proxyTo(await serve());
  const reference = parseImageReference("plain.test:5000/team/web:1");
  const secure = testClient({ environment: { HTTPS_PROXY: url } }).client;
  const words = /server gave HTTP response to HTTPS client. To use .*--insecure-registry plain\.test:5000/;
  await refused(secure.resolve(reference, undefined, signal), "Unavailable", words);
  const settings = { mirrors: [], insecure: ["plain.test:5000"] };
  const insecure = testClient({ environment: { HTTPS_PROXY: url, HTTP_PROXY: url }, settings }).client;
  assert.equal((await insecure.resolve(reference, undefined, signal)).digest, image.root.digest);
});

test("reports an unresolvable name and a closed port with Docker's messages", async () => {
  const nobody = testClient().client.resolve(parseImageReference("127.0.0.1:1/web:1"), undefined, signal);
  await refused(nobody, "Unavailable", /^cannot pull .*dial tcp 127\.0\.0\.1:1: connect: connection refused$/);
  const error = Object.assign(new Error("getaddrinfo"), { code: "ENOTFOUND" });
  const { message } = connectionError(error, "GET", new URL("https://registry.test/v2/?secret=1"));
  assert.equal(message, 'Get "https://registry.test/v2/": lookup registry.test: no such host');
});

test("pulls from the mirrors in order, then from the Hub, and only the Hub gets its password", async () => {
  const hub = await serve({ access: { kind: "basic", username: "anna", password: "a" } });
  const [empty, full] = [await startMockRegistry(), await serve()];
  registries.push(empty);
  const reference = parseImageReference("web:1");
  const login = loginOf("docker.io", "anna", "a");
  const [, layer] = image.blobs;
  assert.ok(layer);
  const blob = { mediaType: layer.mediaType, digest: layer.digest, sizeBytes: layer.bytes.length };
  const take = async (mirrors: readonly string[]): Promise<void> => {
    const settings = { mirrors: mirrors.map(checkMirror), insecure: [] };
    const { client } = testClient({ settings, hub: `${hub.url}/` });
    assert.equal((await client.resolve(reference, login, signal)).digest, image.root.digest);
    const origin = client.origin(reference, login);
    await origin.manifest(image.root.digest, signal);
    assert.deepEqual(await bytesOf(origin.blob(blob, { from: 0 }, signal)), layer.bytes);
  };
  await take(["http://127.0.0.1:1", empty.url, full.url]);
  assert.deepEqual(
    [empty, full, hub].map((registry) => registry.calls(/GET .*(manifests|blobs)/).length),
    [2, 2, 0],
  );
  await take(["http://127.0.0.1:1", empty.url]);
  assert.equal(hub.calls(/blobs/).length, 1);
  const seen = [...empty.requests, ...full.requests].map(({ headers }) => headers["authorization"]);
  assert.deepEqual(new Set(seen), new Set([undefined]));
});

test("resolves a tag at the Hub while it responds, then at the mirror, which may be stale", async () => {
  const old = sampleImage({ content: "old" });
  const [hub, mirror] = [await serve(), await serve({}, old)];
  const settings = { mirrors: [checkMirror(mirror.url)], insecure: [] };
  const reference = parseImageReference("web:1");
  const { client } = testClient({ settings, hub: `${hub.url}/` });
  assert.equal((await client.resolve(reference, undefined, signal)).digest, image.root.digest);
  hub.change(/manifests/, () => reply(429), 2);
  assert.equal((await client.resolve(reference, undefined, signal)).digest, old.root.digest);
  const cutOff = testClient({ settings, hub: "http://127.0.0.1:1/" }).client;
  assert.equal((await cutOff.resolve(reference, undefined, signal)).digest, old.root.digest);
});

test("an unresponsive Hub delays the first lookup by a second if there is a mirror, and the next not at all", async () => {
  const [hub, mirror] = [await serve(), await serve()];
  const clock = new ManualClock();
  const { client } = testClient({
    settings: { mirrors: [checkMirror(mirror.url)], insecure: [] },
    hub: `${hub.url}/`,
    clock,
  });
  hub.change(/^/, (answer) => ({ ...answer, then: "silence" }), 9);
  const first = client.resolve(parseImageReference("web:1"), undefined, signal);
  await spinUntil(() => hub.requests.length === 1);
  await clock.advance(1_000);
  assert.equal((await first).digest, image.root.digest);
  await client.resolve(parseImageReference("web:1"), undefined, signal);
  assert.equal(hub.requests.length, 1);
});

test("waits for a slow Hub if the mirror cannot help", async () => {
  const hub = await serve();
  const clock = new ManualClock();
  const settings = { mirrors: ["http://127.0.0.1:1/"], insecure: [] };
  const { client } = testClient({ settings, hub: `${hub.url}/`, clock });
  hub.change(/^/, (answer) => ({ ...answer, then: "silence" }));
  const result = client.resolve(parseImageReference("web:1"), undefined, signal);
  await spinUntil(() => hub.requests.length === 1);
  await clock.advance(1_000);
  assert.equal((await result).digest, image.root.digest);
});

test("reports both errors if the mirror and the Hub fail", async () => {
  const hub = await serve();
  const mirror = await serve();
  mirror.change(/manifests/, () => reply(500), 5);
  const settings = { mirrors: [checkMirror(mirror.url)], insecure: [] };
  const { client } = testClient({ settings, hub: `${hub.url}/` });
  const words = /^manifest for web:9 not found: manifest unknown: manifest unknown; mirror 127.*: status 500$/;
  await refused(client.resolve(parseImageReference("web:9"), undefined, signal), "NotFound", words);
});

test("NO_PROXY supports names, suffixes, ports and CIDR blocks, and loopback is never proxied", () => {
  const NO_PROXY = "corp.example, .only-below.example,10.0.0.0/8,port.example:5000,192.168.1.7,fd00::/8,*.star.example";
  const environment = { HTTPS_PROXY: "proxy.example:3128", no_proxy: NO_PROXY };
  const isDirect = (url: string): boolean => proxyFor(new URL(url), environment) === undefined;
  const direct = ["corp.example", "a.corp.example:5000", "a.only-below.example", "10.1.2.3:5000", "port.example:5000"];
  for (const host of [
    ...direct,
    "192.168.1.7:5000",
    "[fd00::1]",
    "a.star.example",
    "localhost:5000",
    "127.0.0.2",
    "[::1]:5000",
  ]) {
    assert.ok(isDirect(`https://${host}/`), host);
  }
  for (const host of [
    "othercorp.example",
    "only-below.example",
    "11.1.2.3",
    "port.example",
    "192.168.1.8",
    "[fe00::1]",
  ]) {
    assert.equal(proxyFor(new URL(`https://${host}/`), environment), "http://proxy.example:3128", host);
  }
  assert.ok(isDirect("http://other.example/"));
  assert.equal(proxyFor(new URL("https://a.example/"), { ...environment, no_proxy: "*" }), undefined);
  assert.throws(
    () => proxyFor(new URL("https://a.example/"), { HTTPS_PROXY: "socks4://a" }),
    /invalid HTTPS_PROXY .* expected the URL of an HTTP or SOCKS5 proxy/,
  );
});

test("validates mirrors and insecure registries as dockerd does", () => {
  assert.equal(checkMirror("https://mirror.example:5000"), "https://mirror.example:5000/");
  assert.equal(checkMirror("http://mirror.example/hub/"), "http://mirror.example/hub/");
  for (const [text, words] of [
    ["mirror.example", /is not a URL/],
    ["ftp://mirror.example", /unsupported scheme "ftp"/],
    ["https://anna:secret@mirror.example", /username\/password not allowed in URI "mirror\.example"$/],
    ["https://mirror.example/?a=b", /query or fragment/],
  ] as const) {
    assert.throws(() => checkMirror(text), words);
  }
  const good = {
    "http://Registry.example:5000": "registry.example:5000",
    "10.0.0.0/8": "10.0.0.0/8",
    "::1": "[::1]",
    my_host: "my_host",
  };
  for (const [text, host] of Object.entries(good)) assert.equal(checkInsecure(text), host);
  for (const text of ["10.0.0.0/33", "registry.example/team", "-a", "a b", ""])
    assert.throws(() => checkInsecure(text), /is not valid/);
});
