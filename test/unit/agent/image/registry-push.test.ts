// Tests pushes to misbehaving registries: uploads, mounts, broken connections and blobs that disappear.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { after, test } from "node:test";
import { isSwarmError } from "../../../../proto/base/errors.ts";
import { parseImageReference } from "../../../../proto/model/image/reference.ts";
import { loginOf, outgoing, testClient } from "../../../support/registry/client.ts";
import type { MockAccess } from "../../../support/registry/mock-auth.ts";
import { type MockRegistry, errorReply, reply, startMockRegistry } from "../../../support/registry/mock-registry.ts";
import { type SampleImage, sampleImage, sampleIndex } from "../../../support/registry/sample-image.ts";

const signal = new AbortController().signal;
const registries: MockRegistry[] = [];
after(() => Promise.all(registries.map((registry) => registry.close())));

async function empty(access?: MockAccess): Promise<MockRegistry> {
  const registry = await startMockRegistry(access === undefined ? {} : { access });
  registries.push(registry);
  return registry;
}

/** Pushes the image as team/web:2 and returns each blob's last status. */
async function push(
  registry: MockRegistry,
  image: SampleImage,
  options: { readonly from?: readonly string[]; readonly client?: ReturnType<typeof testClient>["client"] } = {},
): Promise<readonly string[]> {
  const statuses = new Map<string, string>();
  const reference = parseImageReference(`${registry.host}/team/web:2`);
  const target = { reference, login: loginOf(registry.host, "anna", "a") };
  const { client = testClient().client } = options;
  const tell = ({ digest, status }: { readonly digest: string; readonly status: string }): void =>
    void statuses.set(digest, status);
  const root = await client.push(target, outgoing(image, options.from), tell, signal);
  assert.equal(root.digest, image.root.digest);
  assert.deepEqual(registry.content.manifest("team/web", "2")?.bytes, image.root.bytes);
  return image.blobs.map(({ digest }) => statuses.get(digest) ?? "");
}

test("pushes a two-platform image unchanged, and sends nothing the second time", async () => {
  const registry = await empty();
  const image = sampleIndex([
    sampleImage({ architecture: "amd64" }),
    sampleImage({ architecture: "arm64", content: "arm" }),
  ]);
  assert.deepEqual(await push(registry, image), ["Pushed", "Pushed", "Pushed", "Pushed"]);
  for (const { digest, bytes } of image.blobs) assert.deepEqual(registry.content.blob("team/web", digest), bytes);
  for (const { digest, bytes } of image.manifests)
    assert.deepEqual(registry.content.manifest("team/web", digest)?.bytes, bytes);
  const before = registry.requests.length;
  assert.deepEqual(new Set(await push(registry, image)), new Set(["Layer already exists"]));
  assert.deepEqual(
    registry.requests.slice(before).filter(({ method }) => method === "POST"),
    [],
  );
});

test("uses the upload location as given: relative, with a query, and different each time", async () => {
  const registry = await empty();
  registry.change(
    /^POST .*uploads/,
    (answer) => ({
      ...answer,
      headers: { ...answer.headers, location: `${String(answer.headers["location"])}&sig=a%2Fb%3D+c` },
    }),
    9,
  );
  await push(registry, sampleImage());
  const [, sent] = registry.calls(/^PUT .*uploads/);
  assert.match(sent ?? "", /\?state=[0-9a-f-]+&sig=a%2Fb%3D\+c&digest=sha256%3A[0-9a-f]{64}$/);
});

test("a redirected upload is sent in full to the new location", async () => {
  const registry = await empty({ kind: "basic", username: "anna", password: "a" });
  const other = await empty();
  registry.change(/^PUT .*uploads/, (_, { path }) => reply(307, { location: `${other.url}${path}` }), 2);
  other.change(/^PUT /, () => reply(201), 2);
  const image = sampleImage();
  registry.change(/^PUT .*manifests/, (answer) => {
    registry.content.add("team/web", "2", image);
    return { ...answer, status: 201 };
  });
  await push(registry, image);
  assert.deepEqual(
    new Set(other.requests.map(({ body }) => body.length)),
    new Set(image.blobs.map(({ bytes }) => bytes.length)),
  );
  assert.ok(other.requests.every(({ headers }) => headers["authorization"] === undefined));
});

test("mounts a blob from the closest repository that has it, or uploads it if the mount is denied", async () => {
  const image = sampleImage();
  const registry = await empty({ kind: "token", username: "anna", password: "a", expiresInS: 60 });
  registry.content.add("team/base", "1", image);
  const from = ["docker.io/library/base", `${registry.host}/other/base`, `${registry.host}/team/base`];
  assert.deepEqual(await push(registry, image, { from }), ["Mounted from team/base", "Mounted from team/base"]);
  assert.ok(
    registry.calls(/token/).some((call) => /web%3Apull%2Cpush&scope=repository%3Ateam%2Fbase%3Apull/.test(call)),
  );

  for (const answer of [undefined, errorReply(403, "DENIED", "no"), errorReply(405, "UNSUPPORTED", "no mounts")]) {
    const strict = await empty();
    if (answer !== undefined) strict.change(/mount=/, () => answer, 2);
    assert.deepEqual(await push(strict, image, { from: [`${strict.host}/team/gone`] }), ["Pushed", "Pushed"]);
  }
});

test("an interrupted upload restarts and completes", async () => {
  const registry = await empty();
  registry.cutBody(/^PUT .*uploads/, 100_000, 2);
  const image = sampleImage({ content: randomBytes(3_000_000) });
  const { client, pauses } = testClient();
  assert.deepEqual(await push(registry, image, { client }), ["Pushed", "Pushed"]);
  assert.equal(pauses.length, 2);
  registry.change(/^PUT .*uploads/, () => errorReply(404, "BLOB_UPLOAD_UNKNOWN", "blob upload unknown to registry"));
  await push(registry, sampleImage({ content: "new" }), { client });
  assert.equal(pauses.length, 3);
});

test("reports a rejection during an upload, and does not mistake it for a broken connection", async () => {
  const registry = await empty();
  registry.change(/^POST .*uploads/, () => errorReply(413, "SIZE_INVALID", "the quota of team is used up"), 9);
  await assert.rejects(push(registry, sampleImage()), (error) => {
    assert.ok(isSwarmError(error, "FailedPrecondition"), String(error));
    assert.match(error.message, /^cannot push .*team\/web:2: size invalid: the quota of team is used up$/);
    return true;
  });
});

test("uploads a blob that has since disappeared from the registry", async () => {
  const registry = await empty();
  const image = sampleImage();
  const [, layer] = image.blobs;
  assert.ok(layer);
  registry.change(/^HEAD .*blobs/, () => reply(200), 2);
  registry.content.add("team/web", "1", image);
  registry.content.forget("team/web", layer.digest);
  assert.deepEqual(await push(registry, image), ["Layer already exists", "Pushed"]);
  assert.equal(registry.calls(/^PUT .*manifests/).length, 2);
});

test("renews tokens that expire during a push", async () => {
  const registry = await empty({ kind: "token", username: "anna", password: "a", expiresInS: 300 });
  for (const step of [/^POST .*uploads/, /^PUT .*uploads/]) {
    registry.change(step, (answer) => {
      registry.auth.endTokens();
      return answer;
    });
  }
  assert.deepEqual(await push(registry, sampleImage()), ["Pushed", "Pushed"]);
  assert.ok(registry.calls(/token/).length > 1);
});

test("reports missing credentials, although a HEAD response has no message", async () => {
  const registry = await empty({ kind: "basic", username: "anna", password: "a" });
  const target = { reference: parseImageReference(`${registry.host}/team/web:2`), login: undefined };
  const result = testClient().client.push(target, outgoing(sampleImage()), () => undefined, signal);
  await assert.rejects(result, /it may require 'tsswarm login .*': unauthorized: authentication required$/);
});

test("reports that the user has read-only access", async () => {
  const registry = await empty({ kind: "token", username: "bert", password: "b", isPublic: true });
  const reference = parseImageReference(`${registry.host}/team/web:2`);
  const target = { reference, login: undefined };
  const result = testClient().client.push(target, outgoing(sampleImage()), () => undefined, signal);
  await assert.rejects(result, (error) => {
    assert.ok(isSwarmError(error, "PermissionDenied"), String(error));
    assert.match(error.message, /^push access denied for .*\/team\/web, it may require 'tsswarm login 127/);
    return true;
  });
});

test("does not upload a truncated local blob as if it were complete", async () => {
  const registry = await empty();
  const image = outgoing(sampleImage());
  const blobs = image.blobs.map((blob) => ({ ...blob, read: () => piecesOf(Buffer.from("short")) }));
  const target = { reference: parseImageReference(`${registry.host}/team/web:2`), login: undefined };
  const result = testClient().client.push(target, { ...image, blobs }, () => undefined, signal);
  await assert.rejects(result, /request body for 127.* has 5 bytes instead of \d+/);
});

async function* piecesOf(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield await Promise.resolve(bytes);
}
