// What the system and TLS say when a registry cannot be reached, in the words that Docker's users know, with what can be done.

import { errorText } from "../../../proto/base/errors.ts";
import { RegistryFault } from "./fault.ts";

/** Certificates that no authority we know stands for. */
export const UNKNOWN_AUTHORITY: ReadonlySet<string> = new Set([
  "DEPTH_ZERO_SELF_SIGNED_CERT",
  "SELF_SIGNED_CERT_IN_CHAIN",
  "UNABLE_TO_GET_ISSUER_CERT",
  "UNABLE_TO_GET_ISSUER_CERT_LOCALLY",
  "UNABLE_TO_VERIFY_LEAF_SIGNATURE",
]);
/** Broken in the midst: another connection may do better. */
const BROKEN: ReadonlySet<string> = new Set(["ECONNRESET", "EPIPE", "ECONNABORTED"]);

/** The code where a server without TLS has answered one that began with it. */
export const PLAIN_ANSWER = "PLAIN_ANSWER";

/** `error` came from a connection to `url`. */
export function connectionFault(error: unknown, method: string, url: URL): RegistryFault {
  if (error instanceof RegistryFault) return error;
  const code = codeOf(error);
  // Query parameters of storages are secrets of a kind.
  const called = `${method[0] ?? ""}${method.slice(1).toLowerCase()} "${url.origin}${url.pathname}"`;
  return new RegistryFault(`${called}: ${reasonOf(error, code, url)}`, {
    status: 0,
    code: isPlainAnswer(error) ? PLAIN_ANSWER : code,
    isPassing: BROKEN.has(code),
    cause: error,
  });
}

function reasonOf(error: unknown, code: string, { host, hostname }: URL): string {
  const folder = `/etc/docker/certs.d/${host}`;
  if (code === "ENOTFOUND") return `lookup ${hostname}: no such host`;
  if (code === "EAI_AGAIN") return `lookup ${hostname}: temporary failure in name resolution`;
  if (code === "ECONNRESET") return "the connection broke off (unexpected EOF)";
  if (code === "ECONNREFUSED") return `dial tcp ${dialled(error) ?? host}: connect: connection refused`;
  if (UNKNOWN_AUTHORITY.has(code)) {
    return (
      "tls: failed to verify certificate: x509: certificate signed by unknown authority. " +
      `Put the authority's certificate into ${folder}/ca.crt, or start tsswarmd with --insecure-registry ${host}`
    );
  }
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID") {
    return `tls: failed to verify certificate: x509: certificate is not valid for ${hostname}: ${errorText(error)}`;
  }
  if (code === "CERT_HAS_EXPIRED") {
    return "tls: failed to verify certificate: x509: certificate has expired; the clock of this machine may be wrong";
  }
  if (isPlainAnswer(error)) {
    return (
      "http: server gave HTTP response to HTTPS client. " +
      `If it is to be used without TLS, start tsswarmd with --insecure-registry ${host}`
    );
  }
  const alert = /alert (certificate required|bad certificate|handshake failure)/i.exec(errorText(error))?.[1];
  if (alert !== undefined) {
    return `remote error: tls: ${alert}. If it wants a client's certificate, put client.cert and client.key into ${folder}`;
  }
  return errorText(error).trim() || code;
}

/** OpenSSL took the first bytes of an answer without TLS for a record. */
function isPlainAnswer(error: unknown): boolean {
  return /:(?:wrong version number|packet length too long|http request|unknown protocol):/.test(errorText(error));
}

/** A proxy's address where there is one. */
function dialled(error: unknown): string | undefined {
  const last: unknown = error instanceof AggregateError ? error.errors.at(-1) : error;
  if (typeof last !== "object" || last === null || !("address" in last) || !("port" in last)) return undefined;
  const address = String(last.address);
  return `${address.includes(":") ? `[${address}]` : address}:${String(last.port)}`;
}

/** Of several addresses that were tried, the last one's. */
function codeOf(error: unknown): string {
  if (error instanceof AggregateError && error.errors.length > 0) return codeOf(error.errors.at(-1));
  const code = typeof error === "object" && error !== null && "code" in error ? error.code : "";
  return typeof code === "string" ? code : "";
}
