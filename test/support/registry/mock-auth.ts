// Authentication for the mock registry: a password on every request, or tokens from its own token endpoint.

import { randomUUID } from "node:crypto";
import { type Reply, type SeenRequest, errorReply, reply } from "./mock-content.ts";

export interface MockAccess {
  /** With "token", the password goes to the token server at /token, as with most registries. */
  readonly kind: "basic" | "token";
  readonly username: string;
  readonly password: string;
  /** Allows anonymous pulls. */
  readonly isPublic?: boolean;
  /** The token lifetime. If unset, the response has no `expires_in`. */
  readonly expiresInS?: number;
  /** The token endpoint. Defaults to this registry's /token. */
  readonly realm?: string;
}

export class MockAuth {
  readonly #url: string;
  readonly #access: MockAccess | undefined;
  /** What each token allows: "repository:library/web:pull,push". */
  readonly #tokens = new Map<string, readonly string[]>();
  readonly #identityTokens = new Set<string>();
  /** A test may change it. */
  password: string;

  constructor(url: string, access?: MockAccess) {
    this.#url = url;
    this.#access = access;
    this.password = access?.password ?? "";
  }

  /** Revokes all tokens issued so far. */
  endTokens(): void {
    this.#tokens.clear();
  }

  /** Returns a token response or a rejection, or undefined if the request is allowed. */
  answer(request: SeenRequest): Reply | undefined {
    const access = this.#access;
    if (access === undefined) return undefined;
    const url = new URL(request.path, this.#url);
    if (url.pathname === "/token") return this.#token(access, url, request);
    const wanted = scopeOf(url.pathname, request.method);
    const authorization = request.headers["authorization"] ?? "";
    if (access.kind === "basic") {
      if (authorization === this.#basic(access)) return undefined;
      const challenge = { "www-authenticate": 'Basic realm="mock, \\"quoted\\""' };
      return { ...errorReply(401, "UNAUTHORIZED", "authentication required"), headers: challenge };
    }
    const given = this.#tokens.get(String(authorization).replace(/^Bearer /, ""));
    if (given !== undefined && (wanted === undefined || allows(given, wanted))) return undefined;
    const realm = access.realm ?? `${this.#url}/token`;
    const scope = wanted === undefined ? "" : `,scope="repository:${wanted.repository}:${wanted.action}"`;
    const error =
      authorization === "" ? "" : `,error="${given === undefined ? "invalid_token" : "insufficient_scope"}"`;
    const challenge = { "www-authenticate": `Bearer realm="${realm}",service="mock"${scope}${error}` };
    return { ...errorReply(401, "UNAUTHORIZED", "authentication required"), headers: challenge };
  }

  #basic({ username }: MockAccess): string {
    return `Basic ${Buffer.from(`${username}:${this.password}`).toString("base64")}`;
  }

  #token(access: MockAccess, url: URL, { method, headers, body }: SeenRequest): Reply {
    const form = method === "POST" ? new URLSearchParams(String(body)) : url.searchParams;
    const isKnown =
      headers["authorization"] === this.#basic(access) || this.#identityTokens.has(form.get("refresh_token") ?? "");
    const isNobody = headers["authorization"] === undefined && !form.has("refresh_token");
    if (!isKnown && !(isNobody && access.isPublic === true)) {
      return errorReply(401, "UNAUTHORIZED", "incorrect username or password");
    }
    const scopes = form.getAll("scope").flatMap((text) => text.split(" "));
    const token = randomUUID();
    this.#tokens.set(token, isKnown ? scopes : scopes.map((scope) => scope.replace(/:[^:]*$/, ":pull")));
    const identity = form.get("offline_token") === "true" ? { refresh_token: randomUUID() } : {};
    if (identity.refresh_token !== undefined) this.#identityTokens.add(identity.refresh_token);
    return reply(
      200,
      { "content-type": "application/json" },
      JSON.stringify({
        token,
        ...identity,
        ...(access.expiresInS === undefined ? {} : { expires_in: access.expiresInS }),
      }),
    );
  }
}

interface Wanted {
  readonly repository: string;
  readonly action: "pull" | "push";
}

function scopeOf(path: string, method: string): Wanted | undefined {
  const repository = /^\/v2\/(.+)\/(?:manifests|blobs|tags)\//.exec(path)?.[1];
  if (repository === undefined) return undefined;
  return { repository, action: method === "GET" || method === "HEAD" ? "pull" : "push" };
}

function allows(scopes: readonly string[], { repository, action }: Wanted): boolean {
  return scopes.some((scope) => {
    const [, name, actions = ""] = /^repository:(.+):([^:]*)$/.exec(scope) ?? [];
    return name === repository && actions.split(",").includes(action);
  });
}
