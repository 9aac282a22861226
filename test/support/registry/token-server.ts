// A token server for docker-registry. It exchanges a password for an ES256 token that embeds the signing certificate.

import { randomUUID, sign } from "node:crypto";
import type { IncomingMessage } from "node:http";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import type { Pair } from "./certificates.ts";

const SERVICE = "tsswarm test registry";
const ISSUER = "tsswarm test tokens";
const LIFE_S = 300;

export interface TokenServer {
  /** Values for docker-registry's `auth.token`. */
  readonly configuration: { readonly realm: string; readonly service: string; readonly issuer: string };
  /** The scopes of each token request. */
  readonly asked: readonly (readonly string[])[];
  /** If not 0, new tokens expired this many seconds ago. The registry accepts them for another 60 s. */
  endedS: number;
  close(): Promise<void>;
}

/** `pair` is used both for TLS and for signing. */
export async function startTokenServer(
  login: { readonly username: string; readonly password: string },
  pair: Pair,
): Promise<TokenServer> {
  const x5c = [pair.certPem.replace(/-----[^-]+-----|\s/g, "")];
  const asked: (readonly string[])[] = [];
  const basic = `Basic ${Buffer.from(`${login.username}:${login.password}`).toString("base64")}`;
  const give = (url: URL, request: IncomingMessage): string | undefined => {
    if (request.headers.authorization !== basic) return undefined;
    const scopes = url.searchParams.getAll("scope").flatMap((text) => text.split(" "));
    asked.push(scopes);
    const nowS = Math.floor(Date.now() / 1000);
    const exp = tokens.endedS === 0 ? nowS + LIFE_S : nowS - tokens.endedS;
    const access = scopes.map((scope) => {
      const [type = "", ...rest] = scope.split(":");
      return { type, name: rest.slice(0, -1).join(":"), actions: (rest.at(-1) ?? "").split(",") };
    });
    const times = { exp, nbf: nowS - 600, iat: nowS - 600, jti: randomUUID() };
    const head = base64url({ typ: "JWT", alg: "ES256", x5c });
    const body = base64url({ iss: ISSUER, sub: login.username, aud: SERVICE, ...times, access });
    const signature = sign("sha256", Buffer.from(`${head}.${body}`), { key: pair.keyPem, dsaEncoding: "ieee-p1363" });
    return `${head}.${body}.${signature.toString("base64url")}`;
  };
  const server = createServer({ cert: pair.certPem, key: pair.keyPem }, (request, response) => {
    const url = new URL(request.url ?? "", "http://tokens");
    const token = request.method === "GET" ? give(url, request) : undefined;
    response.writeHead(token !== undefined ? 200 : request.method === "GET" ? 401 : 405);
    response.end(
      JSON.stringify(
        token === undefined ? { details: "incorrect username or password" } : { token, expires_in: LIFE_S },
      ),
    );
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  const tokens: TokenServer = {
    configuration: {
      realm: `https://127.0.0.1:${(server.address() as AddressInfo).port}/token`,
      service: SERVICE,
      issuer: ISSUER,
    },
    asked,
    endedS: 0,
    close: async () => {
      const closed = new Promise((resolve) => server.close(resolve));
      server.closeAllConnections();
      await closed;
    },
  };
  return tokens;
}

function base64url(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString("base64url");
}
