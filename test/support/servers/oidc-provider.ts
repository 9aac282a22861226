// A real OpenID provider on loopback, with a private CA. Its sign-in page has a link for each account.

import { generateKeyPairSync } from "node:crypto";
import { once } from "node:events";
import type { IncomingMessage, RequestListener, ServerResponse } from "node:http";
import { createServer, get } from "node:https";
import { createRequire } from "node:module";
import type { AddressInfo } from "node:net";
import { makeCertificates } from "../registry/certificates.ts";

/** The package has no type declarations. */
interface Provider {
  callback(): RequestListener;
  interactionDetails(request: IncomingMessage, response: ServerResponse): Promise<{ params: { scope: string } }>;
  interactionFinished(request: IncomingMessage, response: ServerResponse, result: object): Promise<void>;
  readonly Grant: new (fields: object) => { addOIDCScope(scope: string): void; save(): Promise<string> };
}
const library = createRequire(import.meta.url)("oidc-provider") as {
  readonly default: new (issuer: string, configuration: object) => Provider;
};

export const CLIENT = { clientId: "tsswarm", clientSecret: "the-client-secret-of-the-test-provider" } as const;

export interface TestProvider {
  readonly issuer: string;
  readonly caPem: string;
  /** Claims by subject, such as `{ email, email_verified: true, groups }`. Changes apply at once. */
  readonly accounts: Map<string, Readonly<Record<string, unknown>>>;
  /** Answers in place of the provider while it is set. */
  outage: RequestListener | undefined;
  /** Follows an authorization URL as a browser would, and returns the URL to which the provider sends it back. */
  authorize(url: string, subject: string): Promise<URL>;
  close(): void;
}

/** `origins` are those of the dashboards. `configuration` overrides the package's settings. */
export async function startProvider(origins: readonly string[], configuration: object = {}): Promise<TestProvider> {
  const { caPem, server: pair } = await makeCertificates();
  const server = createServer({ cert: pair.certPem, key: pair.keyPem });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const self: TestProvider = {
    issuer: `https://127.0.0.1:${(server.address() as AddressInfo).port}`,
    caPem,
    accounts: new Map(),
    outage: undefined,
    authorize: (url, subject) => authorize(self, new URL(url), subject),
    close: () => server.close().closeAllConnections(),
  };
  const provider = new library.default(self.issuer, {
    clients: [
      {
        client_id: CLIENT.clientId,
        client_secret: CLIENT.clientSecret,
        id_token_signed_response_alg: "ES256",
        grant_types: ["authorization_code", "refresh_token"],
        redirect_uris: origins.map((origin) => `${origin}/sso/callback`),
      },
    ],
    jwks: { keys: [generateKeyPairSync("ec", { namedCurve: "P-256" }).privateKey.export({ format: "jwk" })] },
    claims: { email: ["email", "email_verified"], profile: ["groups"] },
    features: { devInteractions: { enabled: false } },
    pkce: { required: () => true },
    rotateRefreshToken: true,
    ttl: { AccessToken: 3_600, Grant: 3_600, IdToken: 3_600, Interaction: 600, RefreshToken: 3_600, Session: 3_600 },
    findAccount: (_context: unknown, sub: string) =>
      self.accounts.has(sub) ? { accountId: sub, claims: () => ({ ...self.accounts.get(sub), sub }) } : undefined,
    ...configuration,
  });
  const interact = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const accountId = new URL(request.url ?? "", self.issuer).searchParams.get("as");
    if (accountId === null) {
      const links = [...self.accounts.keys(), "Cancel"].map((each) => `<a href="?as=${each}">${each}</a>`);
      response.writeHead(200, { "content-type": "text/html" }).end(links.join(" "));
    } else if (self.accounts.has(accountId)) {
      const grant = new provider.Grant({ accountId, clientId: CLIENT.clientId });
      grant.addOIDCScope((await provider.interactionDetails(request, response)).params.scope);
      const result = { login: { accountId }, consent: { grantId: await grant.save() } };
      await provider.interactionFinished(request, response, result);
    } else await provider.interactionFinished(request, response, { error: "access_denied" });
  };
  const serve = provider.callback();
  server.on("request", (request, response) => {
    if (self.outage === undefined && request.url?.startsWith("/interaction/")) void interact(request, response);
    else (self.outage ?? serve)(request, response);
  });
  return self;
}

async function authorize({ caPem, issuer }: TestProvider, start: URL, subject: string): Promise<URL> {
  const cookies: string[] = [];
  let url = start;
  while (url.origin === issuer) {
    if (url.pathname.startsWith("/interaction/")) url.searchParams.set("as", subject);
    const request = get(url, { ca: caPem, agent: false, headers: { cookie: cookies.join("; ") } });
    const [response] = (await once(request, "response")) as [IncomingMessage];
    const { location, "set-cookie": added = [] } = response.resume().headers;
    if (location === undefined) throw new Error(`${url.pathname} answered with status ${response.statusCode}`);
    cookies.unshift(...added.map((each) => each.split(";")[0] ?? ""));
    url = new URL(location, url);
  }
  return url;
}
