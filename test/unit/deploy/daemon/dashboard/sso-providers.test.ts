// The documented behavior of Google, Microsoft Entra ID, Keycloak and authentik, replayed in memory to the real client.

import assert from "node:assert/strict";
import { test } from "node:test";
import { providerName } from "../../../../../deploy/daemon/dashboard/sso/dialects.ts";
import { Provider } from "../../../../../deploy/daemon/dashboard/sso/provider.ts";
import type { HttpsRequester } from "../../../../../deploy/daemon/outbound/https-request.ts";
import { SsoSpec } from "../../../../../proto/gen/sso.ts";
import { ManualClock } from "../../../../support/time/manual-clock.ts";

const FLOW = { redirectUri: "https://dash.test/sso/callback", state: "s", nonce: "n", verifier: "v".repeat(43) };
const OFFLINE = { scopes_supported: ["openid", "offline_access"] };
const GOOGLE = { issuer: "https://accounts.google.com" };
const ENTRA = { ...OFFLINE, issuer: "https://login.microsoftonline.com/0b1c/v2.0" };
const REALM = "https://id.test/realms/acme";
const KEYCLOAK = { ...OFFLINE, issuer: REALM, authorization_endpoint: `${REALM}/protocol/openid-connect/auth` };
const AUTHENTIK = { ...OFFLINE, issuer: "https://id.test/application/o/tsswarm/" };
const email = "ann@example.com";

interface Replay {
  idToken?: object;
  userInfo?: object;
  tokens?: object;
  error?: string;
  alg?: string;
  spec?: Partial<SsoSpec>;
  clientSecret?: string;
}

function open(metadata: { readonly issuer: string } & Record<string, unknown>, replay: Replay = {}) {
  const { issuer } = metadata;
  const requests: Parameters<HttpsRequester>[0][] = [];
  const answer = (url: string): object => {
    if (url.endsWith("/userinfo")) return { sub: "1", ...replay.userInfo };
    const endpoints = ["authorization", "token", "userinfo"].map(
      (each) => [`${each}_endpoint`, `https://id.test/${each}`] as const,
    );
    if (!url.endsWith("/token")) return { ...Object.fromEntries(endpoints), ...metadata };
    const iat = Math.floor(Date.now() / 1_000);
    const claims = { iss: issuer, aud: "app", sub: "1", nonce: "n", iat, exp: iat + 600, ...replay.idToken };
    const parts = [{ alg: replay.alg ?? "RS256" }, claims, "signature"];
    const jwt = parts.map((each) => Buffer.from(JSON.stringify(each)).toString("base64url")).join(".");
    return { token_type: "Bearer", access_token: "a", refresh_token: "r", id_token: jwt, ...replay.tokens };
  };
  const https: HttpsRequester = (request) => {
    requests.push(request);
    const headers = { "content-type": "application/json" };
    const { error } = replay;
    if (error !== undefined) return Promise.resolve({ status: 400, headers, body: JSON.stringify({ error }) });
    return Promise.resolve({ status: 200, headers, body: JSON.stringify(answer(request.url)) });
  };
  const spec = {
    ...SsoSpec.create({ issuer, clientId: "app", scopes: ["openid"], groupsClaim: "groups" }),
    ...replay.spec,
  };
  const stored = { spec, clientSecret: replay.clientSecret ?? "secret" };
  const provider = new Provider({ stored, https, clock: new ManualClock(), signal: new AbortController().signal });
  const login = () => provider.redeem(FLOW, new URLSearchParams("code=c&state=s"));
  const params = async (...names: readonly string[]) => {
    const { searchParams } = new URL(await provider.authorizationUrl(FLOW));
    return names.map((name) => searchParams.get(name));
  };
  return { login, params, requests };
}

const personAt = async (...given: Parameters<typeof open>) => (await open(...given).login()).person;

test("the button names the provider", () => {
  assert.deepEqual([GOOGLE.issuer, ENTRA.issuer, REALM].map(providerName), ["Google", "Microsoft", "id.test"]);
});

test("each provider is asked for a refresh token in its own way", async () => {
  for (const [metadata, ...expected] of [
    [GOOGLE, "openid", "select_account consent", "offline"],
    [ENTRA, "openid offline_access", "select_account", null],
    [KEYCLOAK, "openid", null, null],
    [AUTHENTIK, "openid offline_access", "consent", null],
    [{ ...AUTHENTIK, scopes_supported: ["openid"] }, "openid", null, null],
  ] as const)
    assert.deepEqual(await open(metadata).params("scope", "prompt", "access_type"), expected);
});

test("Google: there are no groups, and only Workspace and Gmail addresses count", async () => {
  for (const [claims, expected] of [
    [{ email, hd: "example.com" }, email],
    [{ email: "ann@gmail.com" }, "ann@gmail.com"],
    [{ email }, ""],
    [{ email, hd: "example.com", email_verified: false }, ""],
  ] as const) {
    const person = await personAt(GOOGLE, { idToken: { email_verified: true, ...claims } });
    assert.deepEqual([person.email, person.groups], [expected, []]);
  }
});

test("Google: the refresh token is sent only once, and is used again", async () => {
  const replay: Replay = {};
  const { login, requests } = open(GOOGLE, replay);
  const { recheck } = await login();
  replay.tokens = { refresh_token: undefined };
  await recheck();
  await recheck();
  assert.equal(requests.filter(({ body }) => body?.includes("refresh_token=r")).length, 2);
});

test("Entra: only xms_edov verifies an address, groups are IDs, and Graph is not called", async () => {
  const groups = ["5c9d1a52-0c6f-4a3e-9d0b-7f1e2a3b4c5d"];
  const { login, requests } = open(ENTRA, { idToken: { email, xms_edov: true, groups } });
  assert.partialDeepStrictEqual((await login()).person, { email, groups });
  assert.ok(!requests.some(({ url }) => url.endsWith("/userinfo")));
  for (const idToken of [{ email }, { email, xms_edov: false }, { preferred_username: email, xms_edov: true }])
    assert.equal((await personAt(ENTRA, { idToken })).email, "");
});

test("Entra: xms_edov may be a string", async () => {
  for (const [flag, expected] of Object.entries({ 1: email, true: email, 0: "", false: "" }))
    assert.equal((await personAt(ENTRA, { idToken: { email, xms_edov: flag } })).email, expected);
});

test("Entra: a refresh repeats the scopes, unlike with other providers", async () => {
  for (const [metadata, expected] of [
    [ENTRA, "openid offline_access"],
    [AUTHENTIK, null],
  ] as const) {
    const { login, requests } = open(metadata);
    await (await login()).recheck();
    const { body } = requests.findLast(({ url }) => url.endsWith("/token")) ?? {};
    assert.equal(new URLSearchParams(body).get("scope"), expected);
  }
});

test("Entra: a refresh that needs the user is a rejection, and not an outage", async () => {
  const replay: Replay = {};
  const { recheck } = await open(ENTRA, replay).login();
  for (const [error, code] of [
    ["interaction_required", "Unauthenticated"],
    ["consent_required", "Unauthenticated"],
    ["temporarily_unavailable", "Unavailable"],
  ] as const) {
    replay.error = error;
    await assert.rejects(recheck(), { code });
  }
});

test("Entra: too many groups count as none, with an explanation", async () => {
  const { groups, notes } = await personAt(ENTRA, { idToken: { _claim_names: { groups: "src1" } } });
  assert.deepEqual(groups, []);
  assert.match(notes.join(), /too many groups/);
});

test("Entra: the issuer for all tenants is rejected", async () => {
  const issuer = "https://login.microsoftonline.com/{tenantid}/v2.0";
  const spec = { issuer: issuer.replace("{tenantid}", "common") };
  await assert.rejects(open({ issuer }, { spec }).params(), /its issuer is .*\{tenantid\}.*, but .*common/);
});

test("Keycloak: groups keep their paths, and a mapper may add them to either response under any name", async () => {
  const teams = ["/eng/ops"];
  for (const replay of [{ idToken: { teams } }, { userInfo: { teams } }, { userInfo: { teams: "/eng/ops" } }])
    assert.deepEqual((await personAt(KEYCLOAK, { ...replay, spec: { groupsClaim: "teams" } })).groups, teams);
});

test("Keycloak: the claim disappears with the last group, also without a refresh token", async () => {
  for (const tokens of [{}, { refresh_token: undefined }]) {
    const replay: Replay = { tokens, idToken: { groups: ["/ops"] } };
    const { recheck } = await open(KEYCLOAK, replay).login();
    replay.idToken = {};
    assert.deepEqual((await recheck()).groups, []);
  }
});

test("authentik: the issuer's trailing slash is optional, and tokens may use HS256", async () => {
  const metadata = { ...AUTHENTIK, id_token_signing_alg_values_supported: ["HS256"] };
  for (const issuer of [AUTHENTIK.issuer, AUTHENTIK.issuer.slice(0, -1)]) {
    const { login, requests } = open(metadata, { alg: "HS256", spec: { issuer } });
    assert.equal((await login()).person.subject, "1");
    assert.equal(requests[0]?.url, `${AUTHENTIK.issuer}.well-known/openid-configuration`);
  }
});

test("authentik: its default of an unverified address is not overridden by --trust-email", async () => {
  const trusting = { spec: { trustEmail: true }, userInfo: { email } };
  assert.equal((await personAt(AUTHENTIK, { ...trusting, idToken: { email, email_verified: false } })).email, "");
  assert.equal((await personAt(AUTHENTIK, trusting)).email, email);
});

test("one response does not verify the address in the other", async () => {
  const replay = { idToken: { email, email_verified: true }, userInfo: { email: "boss@example.com" } };
  assert.equal((await personAt(KEYCLOAK, replay)).email, email);
});

test("responses for another issuer, client, sign-in, time or account are rejected", async () => {
  for (const [replay, reason] of [
    [{ idToken: { iss: "https://other.test" } }, /"iss"/],
    [{ idToken: { aud: "other" } }, /"aud"/],
    [{ idToken: { nonce: "other" } }, /"nonce"/],
    [{ idToken: { exp: 1 } }, /"exp"/],
    [{ alg: "none" }, /"alg"/],
    [{ tokens: { id_token: undefined } }, /"id_token"/],
    [{ userInfo: { sub: "2" } }, /"sub"/],
  ] as const)
    await assert.rejects(personAt(KEYCLOAK, replay), reason);
  const replay: Replay = {};
  const { recheck } = await open(ENTRA, replay).login();
  replay.idToken = { sub: "2" };
  await assert.rejects(recheck(), /another account/);
});

test("every endpoint needs HTTPS", async () => {
  for (const name of ["authorization", "token", "userinfo"]) {
    const { login, params } = open({ ...KEYCLOAK, [`${name}_endpoint`]: `http://id.test/${name}` });
    await assert.rejects(params().then(login), /HTTPS/);
  }
});

test("the secret goes in the form if that is offered, else in a header, and a public client has none", async () => {
  for (const [method, clientSecret, ...expected] of [
    ["client_secret_post", "secret", true, false],
    ["client_secret_basic", "secret", false, true],
    ["client_secret_post", "", false, false],
  ] as const) {
    const { login, requests } = open(
      { ...KEYCLOAK, token_endpoint_auth_methods_supported: [method] },
      { clientSecret },
    );
    await login();
    assert.deepEqual(
      [requests[1]?.body?.includes("client_secret"), "authorization" in (requests[1]?.headers ?? {})],
      expected,
    );
  }
});
