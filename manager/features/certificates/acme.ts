// The steps of ACME (RFC 8555) as the leader uses them. acme-client.ts implements them.

import type { RenewalWindow } from "../../mechanisms/routing/certificates/schedule.ts";

/** Sends one request without following redirects. If there is no complete response, throws a SwarmError. */
export type AcmeHttp = (
  request: { readonly url: string; readonly method: string; readonly caPem: string; readonly body?: string },
  signal: AbortSignal,
) => Promise<AcmeResponse>;

export interface AcmeResponse {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | readonly string[] | undefined>>;
  readonly retryAfterMs?: number;
  readonly body: string;
}

export interface AcmeAccount {
  readonly directoryUrl: string;
  readonly caPem: string;
  readonly keyPem: string;
  /** Empty before the key is registered. */
  readonly accountUrl: string;
  readonly binding?: { readonly keyId: string; readonly key: string } | undefined;
}

export interface AcmeOrder {
  readonly url: string;
  readonly status: string;
  readonly authorizations: readonly string[];
  readonly finalize: string;
  readonly certificate: string;
  readonly problem: AcmeProblem | undefined;
  readonly retryAfterMs: number;
}

export type ChallengeType = "http-01" | "dns-01";

/** A challenge of an order's only authorization. */
export interface AcmeChallenge {
  readonly url: string;
  readonly status: string;
  readonly token: string;
  /** The body for HTTP-01, or the TXT record's value for DNS-01. */
  readonly response: string;
  readonly problem: AcmeProblem | undefined;
}

/** Each step throws AcmeError, or the reason of the session's signal. Steps must not overlap. */
export interface AcmeSession {
  /** Registers the key or finds its account, and sets the contact. Returns the account's URL. */
  register(email: string): Promise<string>;
  /** `replacesPem` is the chain that the order renews. */
  createOrder(order: { readonly host: string; readonly replacesPem?: string | undefined }): Promise<AcmeOrder>;
  getOrder(url: string): Promise<AcmeOrder>;
  getChallenge(order: AcmeOrder, type: ChallengeType): Promise<AcmeChallenge>;
  validate(challenge: AcmeChallenge): Promise<void>;
  finalize(order: AcmeOrder, subject: { readonly host: string; readonly keyPem: string }): Promise<AcmeOrder>;
  download(order: AcmeOrder): Promise<string>;
  /** Undefined if the CA offers no renewal information (RFC 9773). */
  renewalWindow(chainPem: string): Promise<RenewalWindow | undefined>;
}

export type OpenAcme = (account: AcmeAccount, signal: AbortSignal) => Promise<AcmeSession>;

export interface AcmeProblem {
  /** Without its URN prefix, such as "rateLimited". Empty if the CA gave none. */
  readonly type: string;
  readonly detail: string;
}

export class AcmeError extends Error {
  override readonly name = "AcmeError";
  readonly type: string;
  /** 0 if there was no error response. */
  readonly status: number;
  readonly retryAfterMs: number;

  constructor(message: string, about: { type?: string; status?: number; retryAfterMs?: number | undefined } = {}) {
    super(message);
    this.type = about.type ?? "";
    this.status = about.status ?? 0;
    this.retryAfterMs = about.retryAfterMs ?? 0;
  }
}
