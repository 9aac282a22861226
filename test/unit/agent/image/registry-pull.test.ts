// Tests pulls from misbehaving registries with scripted responses: tag resolution, manifests, blob ranges and tag
// lists.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { systemClock } from "../../../../proto/base/clock.ts";
import { type ErrorCode, isSwarmError } from "../../../../proto/base/errors.ts";
import { silentLogger } from "../../../../proto/base/log.ts";
import { parseImageReference } from "../../../../proto/model/image/reference.ts";
import { ManualClock } from "../../../support/time/manual-clock.ts";
import { spinUntil } from "../../../support/time/spin-until.ts";
import { bytesOf, testClient } from "../../../support/registry/client.ts";
import { type MockRegistry, errorReply, reply, startMockRegistry } from "../../../support/registry/mock-registry.ts";
import { type SampleImage, sampleImage } from "../../../support/registry/sample-image.ts";

const signal = new AbortController().signal;
const registries: MockRegistry[] = [];
after(() => Promise.all(registries.map((registry) => registry.close())));

async function withImage(image: SampleImage = sampleImage()): Promise<{
  readonly registry: MockRegistry;
  readonly image: SampleImage;
  readonly reference: ReturnType<typeof parseImageReference>;
  readonly layer: { readonly mediaType: string; readonly digest: string; readonly sizeBytes: number };
}> {
  const registry = await startMockRegistry();
  registries.push(registry);
  registry.content.add("team/web", "1", image);
  const part = image.blobs.at(-1);
  assert.ok(part);
  const layer = { mediaType: part.mediaType, digest: part.digest, sizeBytes: part.bytes.length };
  return { registry, image, layer, reference: parseImageReference(`${registry.host}/team/web:1`) };
}

async function refused(result: Promise<unknown>, code: ErrorCode, words: RegExp): Promise<void> {
  await assert.rejects(result, (error) => {
    assert.ok(isSwarmError(error, code), String(error));
    assert.match(error.message, words);
    return true;
  });
}

test("resolves a tag with HEAD alone, which does not count towards rate limits", async () => {
  const { registry, image, reference } = await withImage();
  const { client } = testClient();
  const { digest, mediaType, sizeBytes } = await client.resolve(reference, undefined, signal);
  assert.deepEqual([digest, mediaType, sizeBytes], [image.root.digest, image.root.mediaType, image.root.bytes.length]);
  assert.deepEqual(registry.calls(/manifests/), ["HEAD /v2/team/web/manifests/1"]);
  assert.match(
    String(registry.requests.at(-1)?.headers["accept"]),
    /oci\.image\.index.*docker\.distribution\.manifest\.v2/,
  );
});

test("hashes the manifest if HEAD is unsupported or lacks the digest, length or type", async () => {
  for (const change of [
    { "docker-content-digest": "" },
    { "content-type": "application/octet-stream" },
    { "content-length": "0" },
  ]) {
    const { registry, image, reference } = await withImage();
    registry.change(/^HEAD .*manifests/, (answer) => ({ ...answer, headers: { ...answer.headers, ...change } }));
    assert.equal((await testClient().client.resolve(reference, undefined, signal)).digest, image.root.digest);
    assert.equal(registry.calls(/^GET .*manifests/).length, 1);
  }
  const { registry, image, reference } = await withImage();
  registry.change(/^HEAD .*manifests/, () => reply(405));
  assert.equal((await testClient().client.resolve(reference, undefined, signal)).digest, image.root.digest);
});

test("rejects a manifest that does not match its digest", async () => {
  const { registry, image, reference } = await withImage();
  registry.change(/^GET .*manifests/, (answer) => ({ ...answer, body: Buffer.from(`${String(answer.body)} `) }));
  const origin = testClient().client.origin(reference, undefined);
  await refused(
    origin.manifest(image.root.digest, signal),
    "FailedPrecondition",
    /the manifest from \S+ does not match sha256:/,
  );
});

test("rejects an endless manifest after 8 MiB", async () => {
  const { registry, image, reference } = await withImage();
  registry.change(/^GET .*manifests/, (answer) => ({ ...answer, body: Buffer.alloc(9_000_000, " ") }));
  const origin = testClient().client.origin(reference, undefined);
  await refused(origin.manifest(image.root.digest, signal), "Unavailable", /exceeds the limit of 8388608 bytes/);
});

test("rejects a schema 1 manifest and suggests a fix", async () => {
  const { registry, reference } = await withImage();
  const old = reply(
    200,
    { "content-type": "application/vnd.docker.distribution.manifest.v1+prettyjws" },
    '{"schemaVersion":1}',
  );
  registry.change(/manifests/, () => old, 2);
  const result = testClient().client.resolve(reference, undefined, signal);
  await refused(result, "FailedPrecondition", /schema 1 support has been removed: push the image again/);
});

test("does not decode a blob, even if the response declares an encoding", async () => {
  const { registry, image, reference, layer } = await withImage();
  registry.change(/^GET .*blobs/, (answer) => ({
    ...answer,
    headers: { ...answer.headers, "content-encoding": "gzip" },
  }));
  const origin = testClient().client.origin(reference, undefined);
  assert.deepEqual(await bytesOf(origin.blob(layer, { from: 0 }, signal)), image.blobs.at(-1)?.bytes);
  assert.equal(registry.requests.at(-1)?.headers["accept-encoding"], "identity");
});

test("resumes a blob at its offset, even if the server ignores ranges", async () => {
  const { registry, image, reference, layer } = await withImage();
  const origin = testClient().client.origin(reference, undefined);
  const rest = image.blobs.at(-1)?.bytes.subarray(40);
  assert.deepEqual(await bytesOf(origin.blob(layer, { from: 40 }, signal)), rest);
  assert.equal(registry.requests.at(-1)?.headers["range"], "bytes=40-");
  const whole = image.blobs.at(-1)?.bytes ?? "";
  registry.change(/^GET .*blobs/, () => reply(200, {}, whole));
  assert.deepEqual(await bytesOf(origin.blob(layer, { from: 40 }, signal)), rest);
  registry.change(/^GET .*blobs/, () => reply(206, { "content-range": "bytes 30-99/100" }, whole.slice(30)));
  assert.deepEqual(await bytesOf(origin.blob(layer, { from: 40 }, signal)), rest);
});

test("a truncated blob is Unavailable, and an oversized one is rejected", async () => {
  const { registry, reference, layer } = await withImage();
  const origin = testClient().client.origin(reference, undefined);
  registry.change(/^GET .*blobs/, (answer) => ({
    ...answer,
    headers: { "content-length": String(layer.sizeBytes) },
    body: answer.body.subarray(0, 20),
    then: "cut",
  }));
  await refused(bytesOf(origin.blob(layer, { from: 0 }, signal)), "Unavailable", /unexpected EOF/);
  registry.change(/^GET .*blobs/, (answer) => ({ ...answer, body: Buffer.concat([answer.body, answer.body]) }));
  await refused(
    bytesOf(origin.blob(layer, { from: 0 }, signal)),
    "FailedPrecondition",
    /sent more than the \d+ bytes of/,
  );
});

test("a stalled body and an unresponsive registry time out after a minute", async () => {
  const { registry, reference, layer } = await withImage();
  const clock = new ManualClock();
  const origin = testClient({ clock }).client.origin(reference, undefined);
  registry.change(/^GET .*blobs/, (answer) => ({ ...answer, headers: { "content-length": "9999" }, then: "hang" }));
  const stalled = refused(
    bytesOf(origin.blob({ ...layer, sizeBytes: 9_999 }, { from: 0 }, signal)),
    "Unavailable",
    /response from \S+ stalled/,
  );
  await spinUntil(() => registry.calls(/blobs/).length === 1);
  await spinUntil(() => clock.pending === 1);
  while (clock.pending > 0) await clock.advance(60_000);
  await stalled;

  registry.change(/^GET .*blobs/, (answer) => ({ ...answer, then: "silence" }), 5);
  const quiet = refused(
    bytesOf(origin.blob(layer, { from: 0 }, signal)),
    "Unavailable",
    /no response from \S+ within 60 s/,
  );
  for (let tries = 1; tries <= 5; tries += 1) {
    await spinUntil(() => registry.calls(/blobs/).length === 1 + tries);
    await clock.advance(75_000);
  }
  await quiet;
});

test("an aborted request stops immediately, even in the middle of a body", async () => {
  const { registry, reference, layer } = await withImage();
  registry.change(/^GET .*blobs/, (answer) => ({ ...answer, headers: { "content-length": "9999" }, then: "hang" }));
  const controller = new AbortController();
  const origin = testClient().client.origin(reference, undefined);
  const reading = (async () => {
    for await (const _piece of origin.blob({ ...layer, sizeBytes: 9_999 }, { from: 0 }, controller.signal)) {
      controller.abort(new Error("stopped by the test"));
    }
  })();
  await assert.rejects(reading, /stopped by the test/);
});

test("retries transient errors with backoff, or after the delay that the registry specifies", async () => {
  const { registry, image, reference } = await withImage();
  const { client, pauses } = testClient();
  const busy = (headers: Record<string, string> = {}): ReturnType<typeof reply> => ({
    ...errorReply(429, "TOOMANYREQUESTS", "slow down"),
    headers,
  });
  registry.change(/^HEAD .*manifests/, () => reply(503), 2);
  assert.equal((await client.resolve(reference, undefined, signal)).digest, image.root.digest);
  assert.ok(pauses.length === 2 && Number(pauses[1]) > Number(pauses[0]), String(pauses));
  registry.change(/^HEAD .*manifests/, () => busy({ "retry-after": "7" }));
  await client.resolve(reference, undefined, signal);
  assert.equal(pauses[2], 7_000);
  registry.change(/^HEAD .*manifests/, () =>
    busy({ "retry-after": new Date(systemClock.now() + 30_000).toUTCString() }),
  );
  await client.resolve(reference, undefined, signal);
  assert.ok(Number(pauses[3]) > 25_000 && Number(pauses[3]) <= 30_000, String(pauses));
});

test("reports a rate limit that lasts for hours immediately", async () => {
  const { registry, reference } = await withImage();
  const { client, pauses } = testClient();
  const spent = { "ratelimit-remaining": "0;w=21600" };
  const words = "You have reached your unauthenticated pull rate limit.";
  registry.change(/manifests/, () => ({ ...errorReply(429, "TOOMANYREQUESTS", words), headers: spent }));
  const result = client.resolve(reference, undefined, signal);
  await refused(
    result,
    "Unavailable",
    /toomanyrequests.*Authenticated users get a higher limit: run 'tsswarm login 127/,
  );
  assert.deepEqual(pauses, []);
});

test("reports a missing image with Docker's messages", async () => {
  const { registry, reference } = await withImage();
  const { client } = testClient();
  const missing = client.resolve({ ...reference, tag: "9" }, undefined, signal);
  const name = registry.host.replaceAll(".", "\\.");
  const words = new RegExp(`^manifest for ${name}/team/web:9 not found: manifest unknown: manifest unknown$`);
  await refused(missing, "NotFound", words);
  registry.change(/^GET .*manifests/, () => errorReply(404, "NAME_UNKNOWN", "repository name not known to registry"));
  await refused(
    client.resolve({ ...reference, tag: "9" }, undefined, signal),
    "NotFound",
    /^repository .* not found: name unknown: repo/,
  );
  registry.change(/manifests/, () => errorReply(403, "DENIED", "requested access to the resource is denied"), 2);
  const denied = client.resolve(reference, undefined, signal);
  await refused(
    denied,
    "PermissionDenied",
    /^pull access denied for .*team\/web, repository does not exist or may require 'tsswarm login .*': denied: requested access/,
  );
});

test("follows all pages of a tag list", async () => {
  const { registry, image, reference } = await withImage();
  for (let number = 0; number < 250; number += 1) registry.content.add("team/web", `v${number}`, image);
  const tags = await testClient().client.tags(reference, undefined, signal);
  assert.equal(new Set(tags).size, 251);
  assert.equal(registry.calls(/tags/).length, 3);
});

test("fetches a foreign layer from its own URL, without sending credentials", async () => {
  const { registry, image, reference, layer } = await withImage();
  const elsewhere = await withImage(image);
  registry.content.forget("team/web", layer.digest);
  const foreign = {
    ...layer,
    mediaType: "application/vnd.docker.image.rootfs.foreign.diff.tar.gzip",
    urls: [`${elsewhere.registry.url}/v2/team/web/blobs/${layer.digest}`],
  };
  const origin = testClient().client.origin(reference, undefined);
  assert.deepEqual(await bytesOf(origin.blob(foreign, { from: 0 }, signal)), image.blobs.at(-1)?.bytes);
  const plain = bytesOf(origin.blob({ ...foreign, mediaType: layer.mediaType }, { from: 0 }, signal));
  await refused(plain, "NotFound", /blob unknown/);
  assert.equal(elsewhere.registry.requests.length, 1);
});

test("logs a registry's warnings once", async () => {
  const { registry, reference } = await withImage();
  const lines: string[] = [];
  const logger = { ...silentLogger, warn: (line: string) => void lines.push(line) };
  const { client } = testClient({ logger });
  const warning = { warning: '299 - "this registry closes on \\"Monday\\""' };
  registry.change(/manifests/, (answer) => ({ ...answer, headers: { ...answer.headers, ...warning } }), 2);
  await client.resolve(reference, undefined, signal);
  await client.resolve(reference, undefined, signal);
  assert.deepEqual(lines, [`${registry.host}: this registry closes on "Monday"`]);
});

test("uses the Hub's search API, and filters the catalog of other registries", async () => {
  const { registry, image } = await withImage();
  const { client } = testClient({ hubIndex: `${registry.url}/` });
  const found = { name: "web", description: "a server", star_count: 7, is_official: true, is_automated: false };
  registry.change(/^GET \/v1\/search\?q=web&n=5$/, () => reply(200, {}, JSON.stringify({ results: [found, 1] })));
  assert.deepEqual(await client.search({ term: "web", limit: 5 }, undefined, signal), [
    { name: "web", description: "a server", stars: 7, isOfficial: true },
    { name: "", description: "", stars: 0, isOfficial: false },
  ]);
  registry.content.add("team/job", "1", image);
  const names = (await client.search({ term: `${registry.host}/we`, limit: 0 }, undefined, signal)).map(
    ({ name }) => name,
  );
  assert.deepEqual(names, [`${registry.host}/team/web`]);
  registry.change(/search/, () => reply(503, {}, "closed"));
  await refused(
    client.search({ term: "web", limit: 0 }, undefined, signal),
    "Unavailable",
    /^cannot search docker\.io: closed$/,
  );
});

test("a pooled connection that the registry has closed does not use up a retry", async () => {
  const { registry, image, reference } = await withImage();
  const { client, pauses } = testClient();
  await client.resolve(reference, undefined, signal);
  registry.change(/^HEAD/, (answer) => ({ ...answer, then: "reset" }));
  assert.equal((await client.resolve(reference, undefined, signal)).digest, image.root.digest);
  assert.deepEqual(pauses, []);
});

test("gives up after five minutes on a registry that sends one byte a minute", async () => {
  const { registry, reference, layer } = await withImage();
  const clock = new ManualClock();
  let give = (): void => undefined;
  registry.change(/^GET .*blobs/, (answer) => ({
    ...answer,
    headers: { "content-length": "9999" },
    body: Buffer.alloc(1),
    then: "hang",
    onHang: (write) => {
      give = () => write(Buffer.alloc(1));
    },
  }));
  const origin = testClient({ clock }).client.origin(reference, undefined);
  const pieces = origin.blob({ ...layer, sizeBytes: 9_999 }, { from: 0 }, signal)[Symbol.asyncIterator]();
  await pieces.next();
  for (let minute = 1; minute <= 5; minute += 1) {
    const next = pieces.next();
    await clock.advance(59_990);
    give();
    await next;
  }
  const last = assert.rejects(pieces.next(), /received only 7 bytes in 300 s/);
  await clock.advance(59_990);
  give();
  await last;
});

test("rejects a response with too many values before parsing it", async () => {
  const { registry, image, reference } = await withImage();
  const { client } = testClient();
  registry.change(/manifests|tags/, (answer) => ({ ...answer, headers: {}, body: Buffer.alloc(600_000, "[") }), 2);
  const message = /exceeds the limit of 500000 values/;
  await refused(client.origin(reference, undefined).manifest(image.root.digest, signal), "Unavailable", message);
  await refused(client.tags(reference, undefined, signal), "Unavailable", message);
});
