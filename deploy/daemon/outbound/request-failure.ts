// Describes an outgoing request that got no response. It uses only the error's code, because the message may contain
// the URL or a proxy password.

import { UNKNOWN_AUTHORITY } from "../../../agent/index.ts";
import { type SwarmError, unavailable } from "../../../proto/base/errors.ts";

/** Timeout for an unresponsive proxy. That connection does not belong to a request yet. */
export const TUNNEL_MS = 20_000;
const REASONS: Readonly<Record<string, string>> = {
  ENOTFOUND: "no such host",
  EAI_AGAIN: "temporary failure in name resolution",
  ECONNREFUSED: "connection refused",
  ECONNRESET: "connection reset",
  EHOSTUNREACH: "no route to host",
  ENETUNREACH: "network is unreachable",
  EPROTO: "TLS handshake failed",
  CERT_HAS_EXPIRED: "certificate has expired",
  ERR_TLS_CERT_ALTNAME_INVALID: "certificate is not valid for this host",
  ERR_PROXY_TUNNEL: "failed to open a tunnel",
};

export function requestFailure(
  error: unknown,
  about: { readonly caFlag: string; readonly hasProxy: boolean },
): SwarmError {
  const code = error instanceof Error && "code" in error ? String(error.code) : "no response";
  const reason = UNKNOWN_AUTHORITY.has(code)
    ? `certificate signed by unknown authority: specify the CA with ${about.caFlag}`
    : (REASONS[code] ?? `request failed: ${code}`);
  return unavailable(`${reason}${about.hasProxy ? " (through the proxy)" : ""}`);
}
