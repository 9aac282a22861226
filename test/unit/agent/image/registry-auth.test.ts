// Tests registry authentication: challenges, token lifetimes, and that credentials never reach the wrong host.

import assert from "node:assert/strict";
import { after, test } from "node:test";
import { toUserError } from "../../../../agent/image/registry/error-messages.ts";
import { RegistryError } from "../../../../agent/image/registry/registry-error.ts";
import { chosenChallenge, parseChallenges } from "../../../../agent/image/registry/challenge.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { type ErrorCode, isSwarmError } from "../../../../proto/base/errors.ts";
import { RegistryLogin } from "../../../../proto/gen/specs.ts";
import { parseImageReference } from "../../../../proto/model/image/reference.ts";
import { bytesOf, loginOf, testClient } from "../../../support/registry/client.ts";
import type { MockAccess } from "../../../support/registry/mock-auth.ts";
import { type MockRegistry, errorReply, reply, startMockRegistry } from "../../../support/registry/mock-registry.ts";
import { sampleImage } from "../../../support/registry/sample-image.ts";

const signal = new AbortController().signal;
const image = sampleImage();
const registries: MockRegistry[] = [];
after(() => Promise.all(registries.map((registry) => registry.close())));

const ANNA = { username: "anna", password: "pass:wörd" } as const;

async function guarded(access: Partial<MockAccess> = {}): Promise<{
  readonly registry: MockRegistry;
  readonly reference: ReturnType<typeof parseImageReference>;
  readonly login: RegistryLogin;
}> {
  const registry = await startMockRegistry({ access: { kind: "token", ...ANNA, ...access } });
  registries.push(registry);
  registry.content.add("team/web", "1", image);
  const reference = parseImageReference(`${registry.host}/team/web:1`);
  return { registry, reference, login: loginOf(registry.host, ANNA.username, ANNA.password) };
}

async function refused(result: Promise<unknown>, code: ErrorCode, words: RegExp): Promise<void> {
  await assert.rejects(result, (error) => {
    assert.ok(isSwarmError(error, code), String(error));
    assert.match(error.message, words);
    assert.doesNotMatch(error.message, /pass:/);
    return true;
  });
}

test("sends the password with each request if the registry requires it", async () => {
  const { registry, reference, login } = await guarded({ kind: "basic" });
  const { client } = testClient();
  assert.equal((await client.resolve(reference, login, signal)).digest, image.root.digest);
  assert.deepEqual(registry.calls(), ["GET /v2/", "HEAD /v2/team/web/manifests/1"]);
  await refused(
    client.resolve(reference, undefined, signal),
    "PermissionDenied",
    /may require 'tsswarm login 127.*authentication required/,
  );
  const wrong = loginOf(registry.host, "anna", "other");
  await refused(
    client.resolve(reference, wrong, signal),
    "PermissionDenied",
    /rejected the credentials of anna.*Run 'tsswarm login 127/,
  );
});

test("one token serves all requests for a repository, and only the token server gets the password", async () => {
  const { registry, reference, login } = await guarded({ expiresInS: 300 });
  const { client } = testClient();
  const { digest } = await client.resolve(reference, login, signal);
  const origin = client.origin(reference, login);
  await origin.manifest(digest, signal);
  const layers = image.blobs.map(({ digest: blob, mediaType, bytes }) =>
    bytesOf(origin.blob({ digest: blob, mediaType, sizeBytes: bytes.length }, { from: 0 }, signal)),
  );
  await Promise.all(layers);
  const [asked, ...more] = registry.calls(/token/);
  assert.equal(asked, "GET /token?service=mock&scope=repository%3Ateam%2Fweb%3Apull&account=anna");
  assert.deepEqual(more, []);
  const withPassword = registry.requests.filter(({ headers }) =>
    /^Basic/.test(headers["authorization"]?.toString() ?? ""),
  );
  assert.deepEqual(
    withPassword.map(({ path }) => path.split("?")[0]),
    ["/token"],
  );
});

test("renews a token without expires_in within a minute, and others before they expire", async () => {
  for (const [expiresInS, keptMs] of [
    [undefined, 50_000],
    [300, 260_000],
  ] as const) {
    const { registry, reference, login } = await guarded(expiresInS === undefined ? {} : { expiresInS });
    let nowMs = 0;
    const clock = { ...systemClock, monotonicMs: () => nowMs };
    const { client } = testClient({ clock });
    await client.resolve(reference, login, signal);
    nowMs = keptMs;
    await client.resolve(reference, login, signal);
    assert.equal(registry.calls(/token/).length, 1);
    nowMs = keptMs + 15_000;
    await client.resolve(reference, login, signal);
    assert.equal(registry.calls(/token/).length, 2);
  }
});

test("replaces a token that the registry no longer accepts, once", async () => {
  const { registry, reference, login } = await guarded({ expiresInS: 300 });
  const { client } = testClient();
  await client.resolve(reference, login, signal);
  registry.auth.endTokens();
  assert.equal((await client.resolve(reference, login, signal)).digest, image.root.digest);
  assert.equal(registry.calls(/token/).length, 2);
  registry.change(/manifests/, () => errorReply(401, "UNAUTHORIZED", "authentication required"), 4);
  await refused(client.resolve(reference, login, signal), "PermissionDenied", /rejected the credentials/);
});

test("uses the challenge of /v2/ if a rejection has none", async () => {
  const { registry, reference, login } = await guarded({ expiresInS: 300 });
  registry.change(/manifests/, () => errorReply(401, "UNAUTHORIZED", "who are you"));
  assert.equal((await testClient().client.resolve(reference, login, signal)).digest, image.root.digest);
});

test("sends an identity token by POST, and by GET to servers that do not support that", async () => {
  const { registry, reference, login } = await guarded({ expiresInS: 300 });
  const { identityToken } = await testClient().client.logIn(login, signal);
  assert.match(identityToken, /^[0-9a-f-]{36}$/);
  const later = RegistryLogin.create({ registry: registry.host, identityToken });
  await testClient().client.resolve(reference, later, signal);
  const form = new URLSearchParams(String(registry.requests.find(({ method }) => method === "POST")?.body));
  assert.deepEqual(
    [form.get("grant_type"), form.get("service"), form.get("scope")],
    ["refresh_token", "mock", "repository:team/web:pull"],
  );
  for (const status of [400, 401, 404, 405]) {
    registry.change(/^POST \/token/, () => reply(status));
    const old = RegistryLogin.create({ registry: registry.host, username: "anna", identityToken: ANNA.password });
    assert.equal((await testClient().client.resolve(reference, old, signal)).digest, image.root.digest);
  }
});

test("verifies credentials, and reports a rejection with the registry's message", async () => {
  for (const kind of ["basic", "token"] as const) {
    const { registry, login } = await guarded({ kind });
    await testClient().client.logIn(login, signal);
    registry.auth.password = "changed";
    const words = kind === "basic" ? /authentication required/ : /incorrect username or password/;
    await refused(testClient().client.logIn(login, signal), "Unauthenticated", words);
  }
});

test("does not send a password or token after a redirect to another host", async () => {
  const { registry, reference, login } = await guarded({ kind: "basic" });
  const storage = await startMockRegistry();
  registries.push(storage);
  storage.content.add("team/web", "1", image);
  const [, layer] = image.blobs;
  assert.ok(layer);
  registry.change(/blobs/, (_, { path }) => reply(307, { location: `${storage.url}${path}?signature=1` }));
  const blob = { mediaType: layer.mediaType, digest: layer.digest, sizeBytes: layer.bytes.length };
  const taken = await bytesOf(testClient().client.origin(reference, login).blob(blob, { from: 5 }, signal));
  assert.deepEqual(taken, layer.bytes.subarray(5));
  assert.equal(storage.requests.length, 1);
  assert.equal(storage.requests[0]?.headers["authorization"], undefined);
  assert.equal(storage.requests[0]?.headers["range"], "bytes=5-");
});

test("a token that does not cover the repository is not reported as wrong credentials", async () => {
  const { registry, reference, login } = await guarded();
  const headers = { "www-authenticate": `Bearer realm="${registry.url}/token",error="insufficient_scope"` };
  registry.change(/manifests/, () => ({ ...errorReply(401, "UNAUTHORIZED", "authentication required"), headers }), 4);
  await refused(testClient().client.resolve(reference, login, signal), "PermissionDenied", /repository does not exist/);
});

test("an expired ECR password is reported with the lasting fix", () => {
  const reference = parseImageReference("1.dkr.ecr.eu-west-1.amazonaws.com/web");
  const messageOf = (message: string): string => {
    const error = new RegistryError(message, { status: 403, code: "DENIED", isTransient: false });
    return String(toUserError(error, { what: "pull", reference, username: "AWS" }));
  };
  assert.match(messageOf("denied: Your authorization token has expired"), /expire after 12 hours.*credential helper/);
  assert.doesNotMatch(messageOf("denied: User is not authorized to perform: ecr:BatchGetImage"), /expire/);
});

test("chooses a supported challenge among several", () => {
  const header =
    'Negotiate, Basic realm="a, \\"b\\"", Bearer realm="https://a/t",service=s , scope="repository:a:pull,push"';
  assert.deepEqual(chosenChallenge(parseChallenges(header)), {
    scheme: "bearer",
    parameters: { realm: "https://a/t", service: "s", scope: "repository:a:pull,push" },
  });
  assert.deepEqual(parseChallenges(header)[1], { scheme: "basic", parameters: { realm: 'a, "b"' } });
  assert.equal(chosenChallenge(parseChallenges("Negotiate")), undefined);
  assert.deepEqual(parseChallenges(undefined), []);
  assert.ok(parseChallenges(`Basic realm="${"\\".repeat(9_000)}`).length <= 1);
});
