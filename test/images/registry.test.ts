// Tests the registry client against Debian's docker-registry (with TLS, passwords and tokens) and skopeo. Content must
// transfer byte for byte.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import type { RegistryClient } from "../../agent/index.ts";
import { writeTar } from "../../deploy/packaging/demo-image/tar-writer.ts";
import { type ErrorCode, isSwarmError } from "../../proto/base/errors.ts";
import type { RegistryLogin } from "../../proto/gen/specs.ts";
import { parseImageReference } from "../../proto/model/image/reference.ts";
import { bytesOf, loginOf, outgoing, testClient } from "../support/registry/client.ts";
import { type RealRegistry, type RegistryOptions, startRegistry } from "../support/registry/real-registry.ts";
import { type SampleImage, sampleImage, sampleIndex } from "../support/registry/sample-image.ts";
import { skopeo } from "../support/registry/skopeo.ts";

const signal = new AbortController().signal;
const folder = mkdtempSync(join(tmpdir(), "tsswarm-real-registry-"));
const registries: RealRegistry[] = [];
after(async () => {
  for (const registry of registries) await registry.stop();
  rmSync(folder, { recursive: true, force: true });
});

async function started(
  options: RegistryOptions,
): Promise<{ readonly registry: RealRegistry; readonly login: RegistryLogin }> {
  const registry = await startRegistry(options);
  registries.push(registry);
  const { username, password } = registry.login;
  return { registry, login: loginOf(registry.host, username, password) };
}

async function push(
  client: RegistryClient,
  name: string,
  image: SampleImage,
  options: { readonly login?: RegistryLogin; readonly from?: readonly string[] } = {},
): Promise<readonly string[]> {
  const statuses = new Map<string, string>();
  const target = { reference: parseImageReference(name), login: options.login };
  await client.push(
    target,
    outgoing(image, options.from),
    ({ digest, status }) => void statuses.set(digest, status),
    signal,
  );
  return image.blobs.map(({ digest }) => statuses.get(digest) ?? "");
}

/** Pulls all content of an image, as the store would. */
async function pullAll(client: RegistryClient, name: string, image: SampleImage, login?: RegistryLogin): Promise<void> {
  const reference = parseImageReference(name);
  const root = await client.resolve(reference, login, signal);
  assert.deepEqual(
    [root.digest, root.mediaType, root.sizeBytes],
    [image.root.digest, image.root.mediaType, image.root.bytes.length],
  );
  const origin = client.origin(reference, login);
  for (const { digest, bytes, mediaType } of image.manifests) {
    const manifest = await origin.manifest(digest, signal);
    assert.deepEqual([manifest.mediaType, Buffer.from(manifest.bytes)], [mediaType, bytes]);
  }
  const blobs = image.blobs.map(async ({ digest, bytes, mediaType }) => {
    const descriptor = { digest, mediaType, sizeBytes: bytes.length };
    assert.deepEqual(await bytesOf(origin.blob(descriptor, { from: 0 }, signal)), bytes);
    const from = Math.floor(bytes.length / 2);
    assert.deepEqual(await bytesOf(origin.blob(descriptor, { from }, signal)), bytes.subarray(from));
  });
  await Promise.all(blobs);
}

async function refused(result: Promise<unknown>, code: ErrorCode, words: RegExp): Promise<void> {
  await assert.rejects(result, (error) => {
    assert.ok(isSwarmError(error, code), String(error));
    assert.match(error.message, words);
    return true;
  });
}

const layer = writeTar([{ path: "etc/twice", data: Buffer.from("twice") }]);
/** One of the two has the same layer twice. */
const image = sampleIndex([
  sampleImage({ architecture: "amd64", content: randomBytes(5_000_000) }),
  sampleImage({ architecture: "arm64", layers: [layer, layer] }),
]);

for (const options of [
  {},
  { tls: true },
  { auth: "basic" },
  { auth: "basic", tls: true },
  { auth: "token" },
  { auth: "token", tls: true },
] as const) {
  const kind = `${"auth" in options ? options.auth : "nobody's"} registry ${"tls" in options ? "with TLS" : "without TLS"}`;
  test(`a two-platform index round-trips through a ${kind}, for tsswarm and for skopeo`, async () => {
    const { registry, login } = await started(options);
    const { client } = testClient();
    const name = `${registry.host}/team/web:1`;
    await push(client, name, image, { login });
    await pullAll(client, name, image, login);

    const { username, password } = registry.login;
    const creds =
      "auth" in options ? [`--src-creds=${username}:${password}`, `--dest-creds=${username}:${password}`] : [];
    const unverified = ["--src-tls-verify=false", "--dest-tls-verify=false"];
    await skopeo("copy", "--all", ...creds, ...unverified, `docker://${name}`, `docker://${registry.host}/copy/web:2`);
    await pullAll(client, `${registry.host}/copy/web:2`, image, login);
    // The name has two addresses, and the registry listens on only one.
    await pullAll(client, `localhost:${registry.port}/team/web:1`, image, {
      ...login,
      registry: `localhost:${registry.port}`,
    });
    assert.deepEqual(await client.tags(parseImageReference(name), login, signal), ["1"]);
    if ("auth" in options) {
      await client.logIn(login, signal);
      const wrong = { ...login, password: "other" };
      await refused(
        client.logIn(wrong, signal),
        "Unauthenticated",
        /^login attempt to 127.* failed: .*(authentication required|incorrect)/,
      );
      await refused(
        client.resolve(parseImageReference(name), undefined, signal),
        "PermissionDenied",
        /^pull access denied for .*, repository does not/,
      );
    }
  });
}

test("skips existing blobs, mounts blobs from another repository, and tolerates an unknown repository", async () => {
  const { registry } = await started({});
  const { client } = testClient();
  const single = sampleImage({ content: "mounted" });
  assert.deepEqual(await push(client, `${registry.host}/a/web:1`, single), ["Pushed", "Pushed"]);
  assert.deepEqual(await push(client, `${registry.host}/a/web:2`, single), [
    "Layer already exists",
    "Layer already exists",
  ]);
  const from = [`${registry.host}/a/web`];
  assert.deepEqual(await push(client, `${registry.host}/b/web:1`, single, { from }), [
    "Mounted from a/web",
    "Mounted from a/web",
  ]);
  const nowhere = [`${registry.host}/a/gone`];
  assert.deepEqual(await push(client, `${registry.host}/c/web:1`, single, { from: nowhere }), ["Pushed", "Pushed"]);
});

test("a nested index round-trips", async () => {
  const { registry } = await started({});
  const { client } = testClient();
  const nested = sampleIndex([image, sampleImage({ content: "beside it" })]);
  await push(client, `${registry.host}/team/web:1`, nested);
  await pullAll(client, `${registry.host}/team/web:1`, nested);
});

test("a push renews tokens that expire midway", async () => {
  const { registry, login } = await started({ auth: "token" });
  const { client } = testClient();
  const { tokens } = registry;
  assert.ok(tokens);
  const single = sampleImage({ content: randomBytes(1_000_000) });
  const whole = outgoing(single);
  const blobs = whole.blobs.map((blob) => ({
    ...blob,
    read: async function* () {
      yield* blob.read();
      tokens.endedS = 0;
      await delay(3_000);
    },
  }));
  // The registry accepts an expired token for 60 s. These have 2 s left, so they expire before the manifest is sent.
  tokens.endedS = 58;
  const target = { reference: parseImageReference(`${registry.host}/team/web:1`), login };
  await client.push(target, { ...whole, blobs }, () => undefined, signal);
  await pullAll(client, `${registry.host}/team/web:1`, single, login);
});

test("presents the certificate from certs.d to a registry that requires one", async () => {
  const { registry } = await started({ tls: true, demandsClientCertificate: true });
  const certificatesDir = join(folder, "certs.d");
  const own = join(certificatesDir, registry.host);
  mkdirSync(own, { recursive: true });
  writeFileSync(join(own, "ca.crt"), registry.certificates.caPem);
  writeFileSync(join(own, "client.cert"), registry.certificates.client.certPem);
  writeFileSync(join(own, "client.key"), registry.certificates.client.keyPem);
  const { client } = testClient({ certificatesDir });
  const name = `${registry.host}/team/web:1`;
  await push(client, name, sampleImage());
  await pullAll(client, name, sampleImage());
});

test("pulls from a caching Hub mirror, and falls back to the Hub when the mirror is down", async () => {
  const { registry: hub } = await started({});
  await push(testClient().client, `${hub.host}/library/web:1`, image);
  const { registry: mirror } = await started({ proxyOf: hub.url });
  const settings = { mirrors: [`${mirror.url}/`], insecure: [] };
  const { client } = testClient({ settings, hub: `${hub.url}/` });
  await pullAll(client, "web:1", image);
  assert.match(mirror.log(), /library\/web\/blobs/);
  await mirror.stop();
  await pullAll(client, "web:1", image);
});
