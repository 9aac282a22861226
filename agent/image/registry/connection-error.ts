// Translates system and TLS errors for an unreachable registry into the messages that Docker users know, with a
// suggested fix.

import { errorText } from "../../../proto/base/errors.ts";
import { RegistryError } from "./registry-error.ts";

/** Error codes for a certificate that no trusted CA has signed. */
export const UNKNOWN_AUTHORITY: ReadonlySet<string> = new Set([
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "UNABLE_TO_GET_ISSUER_CERT",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
]);
/** Error codes for a connection that broke midway, so a retry may succeed. */
const BROKEN: ReadonlySet<string> = new Set(["ECONNRESET", "EPIPE", "ECONNABORTED"]);

/** The error code for a plain HTTP response to a TLS handshake. */
export const PLAIN_ANSWER = "PLAIN_ANSWER";

/** Converts an error from a connection to `url`. `referrer` is the registry whose certs.d directory applies to it. */
export function connectionError(error: unknown, method: string, url: URL, referrer: string = url.host): RegistryError {
  if (error instanceof RegistryError) return error;
  const code = codeOf(error);
  // Omit the query, because storage URLs carry secrets in it.
  const called = `${method[0] ?? ""}${method.slice(1).toLowerCase()} "${url.origin}${url.pathname}"`;
  return new RegistryError(`${called}: ${reasonOf(error, code, url, referrer)}`, {
    status: 0,
    code: isPlainHttpResponse(error) ? PLAIN_ANSWER : code,
    isTransient: BROKEN.has(code),
    isUnlistedReferral: referrer !== url.host && (UNKNOWN_AUTHORITY.has(code) || /^(?:ERR_TLS_)?CERT_/.test(code)),
    cause: error,
  });
}

function reasonOf(error: unknown, code: string, { host, hostname }: URL, referrer: string): string {
  const directory = `/etc/docker/certs.d/${referrer}`;
  const unverified = `To accept it from a registry, start tsswarmd with --insecure-registry ${host}`;
  if (code === "ENOTFOUND") return `lookup ${hostname}: no such host`;
  if (code === "EAI_AGAIN") return `lookup ${hostname}: temporary failure in name resolution`;
  if (code === "ECONNRESET") return "connection reset (unexpected EOF)";
  if (code === "ECONNREFUSED") return `dial tcp ${dialled(error) ?? host}: connect: connection refused`;
  if (UNKNOWN_AUTHORITY.has(code)) {
    return (
      "tls: failed to verify certificate: x509: certificate signed by unknown authority. " +
      `Put the CA certificate in ${directory}/ca.crt, or start tsswarmd with --insecure-registry ${host}`
    );
  }
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    return `tls: failed to verify certificate: x509: certificate is not valid for ${hostname}: ${errorText(error)}. ${unverified}`;
  }
  if (code === "CERT_HAS_EXPIRED") {
    return `tls: failed to verify certificate: x509: certificate has expired; this node's clock may be wrong. ${unverified}`;
  }
  if (code.startsWith("CERT_")) return `tls: failed to verify certificate: ${errorText(error)}. ${unverified}`;
  if (isPlainHttpResponse(error)) {
    return (
      "http: server gave HTTP response to HTTPS client. " +
      `To use it without TLS, start tsswarmd with --insecure-registry ${host}`
    );
  }
  const alert = /alert (certificate required|bad certificate|handshake failure)/i.exec(errorText(error))?.[1];
  if (alert !== undefined) {
    return `remote error: tls: ${alert}. If the registry requires a client certificate, put client.cert and client.key in ${directory}`;
  }
  return errorText(error).trim() || code;
}

/** OpenSSL tried to parse a plain HTTP response as a TLS record. */
function isPlainHttpResponse(error: unknown): boolean {
  return /:(?:wrong version number|packet length too long|http request|unknown protocol):/.test(errorText(error));
}

/** Returns the address that was dialed, which is the proxy's if there is one. */
function dialled(error: unknown): string | undefined {
  const last: unknown = error instanceof AggregateError ? error.errors.at(-1) : error;
  if (typeof last !== "object" || last === null || !("address" in last) || !("port" in last)) return undefined;
  const address = String(last.address);
  return `${address.includes(":") ? `[${address}]` : address}:${String(last.port)}`;
}

/** If several addresses were tried, returns the last one's code. */
function codeOf(error: unknown): string {
  if (error instanceof AggregateError && error.errors.length > 0) return codeOf(error.errors.at(-1));
  const code = typeof error === "object" && error !== null && "code" in error ? error.code : "";
  return typeof code === "string" ? code : "";
}
