// Logs in through the real oauth2-proxy, with the flags and route options of the guide.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { generateKeyPairSync, randomBytes, sign } from "node:crypto";
import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { RouteResources } from "../../proto/gen/routes.ts";
import { parseRoute } from "../../proto/model/routes/text.ts";
import { endpoint, route } from "../support/fixtures/routing-table.ts";
import { cachePath } from "../support/setup-cache.ts";
import { authService } from "./support/auth-fixture.ts";
import { fakeTask } from "./support/fake-task.ts";
import type { Answer } from "./support/http-client.ts";
import { freePort } from "./support/ports.ts";
import { RouterFixture, issued } from "./support/router-fixture.ts";

const PROGRAM = cachePath("oauth2-proxy/bin/oauth2-proxy");
const GUIDE = readFileSync(new URL("../../docs/guide/route-options.md", import.meta.url), "utf8");
const [WIKI, LOGIN, EMAIL] = ["wiki.example.com", "login.example.com", "ann@example.com"];

function fromGuide(pattern: RegExp): string {
  return pattern.exec(GUIDE)?.[0] ?? assert.fail(`the guide lacks ${pattern}`);
}

/** Starts an OpenID provider that accepts every code, and returns the flags for it. */
async function provider(t: TestContext): Promise<string[]> {
  const service = await authService(t, "provider");
  const issuer = `http://127.0.0.1:${service.port}`;
  const { privateKey, publicKey } = generateKeyPairSync("rsa", { modulusLength: 2_048 });
  // The session is too large for one cookie.
  const padding = randomBytes(3_000).toString("base64");
  const token = [{ alg: "RS256" }, { iss: issuer, aud: "wiki", sub: "ann", email: EMAIL, exp: 4e9, padding }]
    .map((part) => Buffer.from(JSON.stringify(part)).toString("base64url"))
    .join(".");
  const signature = sign("sha256", Buffer.from(token), privateKey).toString("base64url");
  const documents: Record<string, object> = {
    "/.well-known/openid-configuration": {
      issuer,
      authorization_endpoint: `${issuer}/authorize`,
      token_endpoint: `${issuer}/token`,
      jwks_uri: `${issuer}/keys`,
    },
    "/keys": { keys: [publicKey.export({ format: "jwk" })] },
    "/token": { access_token: "access", token_type: "Bearer", expires_in: 3_600, id_token: `${token}.${signature}` },
  };
  service.handle = ({ url = "" }, response) =>
    void response.setHeader("content-type", "application/json").end(JSON.stringify(documents[url]));
  return ["--provider=oidc", `--oidc-issuer-url=${issuer}`, "--client-id=wiki", "--client-secret=secret"];
}

function cookiesOf({ headers }: Answer): { cookie: string } {
  return { cookie: (headers["set-cookie"] ?? []).map((line) => line.split(";")[0]).join("; ") };
}

test("oauth2-proxy admits a user after a login", { skip: !existsSync(PROGRAM), timeout: 120_000 }, async (t) => {
  const f = await RouterFixture.open(t);
  const [task, port] = [await fakeTask(t, "wiki"), await freePort()];
  const flags = [
    ...fromGuide(/--http-address=.*(?:\n +--.*)*/)
      .replace(/=\S+/, `=127.0.0.1:${port}`)
      .split(/\s+/),
    ...(await provider(t)),
    `--cookie-secret=${randomBytes(16).toString("hex")}`,
    "--email-domain=example.com",
    "--skip-auth-route=^/public/",
  ];
  const proxy = spawn(PROGRAM, flags, { stdio: ["ignore", "ignore", "inherit"] });
  t.after(() => proxy.kill());
  const config = parseRoute(`${WIKI}:80,${fromGuide(/forward-auth=oauth2-proxy[^`]+/)}`);
  await f.serve({
    routes: [
      route("wiki", config, { resources: RouteResources.create({ forwardAuthRouteId: "sso" }) }),
      route("sso", { hosts: [LOGIN] }),
    ],
    endpoints: [endpoint("wiki", task), endpoint("sso", { id: "sso", port })],
    certificates: [await issued(WIKI), await issued(LOGIN)],
  });
  while ((await f.https(LOGIN, "/ping")).status !== 200) await sleep(50, undefined, { signal: t.signal });

  const forged = { "x-auth-request-email": "root@example.com", "x-forwarded-uri": "/public/" };
  for (const path of ["/", "/ping", "/robots.txt", "/public/../admin", "//admin/public/", "/admin?/public/"])
    assert.notEqual((await f.https(WIKI, path, { headers: forged })).status, 200, path);
  await f.https(WIKI, "/public/", { headers: forged });

  const start = await f.https(WIKI, "/page?a=1&b=2");
  const state = encodeURIComponent(new URL(start.headers.location ?? "").searchParams.get("state") ?? "");
  const callback = await f.https(LOGIN, `/oauth2/callback?code=1&state=${state}`, { headers: cookiesOf(start) });
  assert.equal(callback.headers.location, `https://${WIKI}/page?a=1&b=2`);
  for (const answer of [start, callback]) assert.match(String(answer.headers["set-cookie"]), /Domain=example\.com/);
  const headers = { ...forged, ...cookiesOf(callback) };
  await f.https(WIKI, "/page", { method: "POST", body: "text", headers });

  proxy.kill();
  await once(proxy, "exit");
  assert.equal((await f.https(WIKI, "/page", { headers })).status, 503);
  assert.deepEqual(
    task.seen.map((seen) => [seen.url, seen.bytes, seen.headers["x-auth-request-email"]]),
    [
      ["/public/", 0, undefined],
      ["/page", 4, EMAIL],
    ],
  );
});
