// Connects to a daemon with mutual TLS: a manager's cluster port, or the --tlsverify port of any node.

import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { isIP } from "node:net";
import { type PeerCertificate, connect } from "node:tls";
import { ADDRESS_ATTEMPT_MS } from "../../../../proto/base/address-attempt.ts";
import { SwarmError, errnoOf, errorText } from "../../../../proto/base/errors.ts";
import { because } from "../../../../proto/base/reason.ts";
import { SIGN_IN_PREFIX } from "../../../../proto/model/users/certificate.ts";
import { USER_CA_NAME, USER_SERVER_NAME } from "../../../../proto/model/users/user.ts";
import { describeConnectionError } from "../../../../proto/rpc/connection-error.ts";
import { LOCKED_CODE, LOCKED_MESSAGE } from "../../../../proto/model/autolock/locked.ts";
import type { TcpEndpoint } from "../../contexts/endpoint.ts";
import { type Credentials, expiryOf } from "../../contexts/parse.ts";
import { type Dial, closeOnAbort, unreachable } from "./link.ts";

const CONNECT_MS = 5_000;
const KEEPALIVE_MS = 10_000;
const UNTRUSTED = /^(UNABLE_TO_|SELF_SIGNED_|DEPTH_ZERO_|CERT_SIGNATURE_|INVALID_PURPOSE)/;

/** `onClusterPort` is called if the peer is a manager that serves users. */
export function tlsDial({ host, port, url }: TcpEndpoint, credentials: Credentials, onClusterPort: () => void): Dial {
  const checkServerIdentity = (_host: string, { raw }: PeerCertificate): Error | undefined => {
    const certificate = new X509Certificate(raw);
    const has = (name: string): boolean =>
      (isIP(name) === 0 ? certificate.checkHost(name, { subject: "never" }) : certificate.checkIP(name)) !== undefined;
    // Behind NAT, a manager's certificate need not name the address that was dialed.
    if (has(USER_SERVER_NAME)) onClusterPort();
    if (has(USER_SERVER_NAME) || has(host)) return undefined;
    return new Error(`its certificate is valid for ${certificate.subjectAltName ?? "no host"}, not ${host}`);
  };
  // A name may resolve to several managers, and a command's connections must all reach the same one.
  let address: string | undefined;
  return async (signal) => {
    const servername = isIP(host) === 0 ? host : "";
    const to = { host: address ?? host, port, servername };
    const route = { ...to, autoSelectFamilyAttemptTimeout: ADDRESS_ATTEMPT_MS };
    const socket = connect({ ...credentials, ...route, checkServerIdentity, rejectUnauthorized: true });
    closeOnAbort(socket, signal);
    const timer = setTimeout(() => socket.destroy(new Error("connection timed out")), CONNECT_MS);
    try {
      await once(socket, "secureConnect", { signal });
      address ??= socket.remoteAddress;
      return socket.setNoDelay().setKeepAlive(true, KEEPALIVE_MS);
    } catch (error) {
      signal.throwIfAborted();
      throw unknownUserCa(url, credentials, error) ?? unreachable(url, describeTlsError(error), error);
    } finally {
      clearTimeout(timer);
    }
  };
}

/** A cluster drops its user CA with its last user, and then cannot prove to former users that it is the same one. */
function unknownUserCa(url: string, { ca, cert }: Credentials, error: unknown): SwarmError | undefined {
  const isUntrusted = UNTRUSTED.test(errnoOf(error) ?? "");
  if (!isUntrusted || new X509Certificate(ca).subject !== `CN=${USER_CA_NAME}`) return undefined;
  const why =
    "the cluster's user CA was replaced, all its users were removed, or that address is not one of its managers";
  const isLogin = new X509Certificate(cert).subject.startsWith(`CN=${SIGN_IN_PREFIX}`);
  const remedy = isLogin ? 'run "tsswarm context login" again' : "ask an admin for a new context";
  const message = `Cannot connect to ${url} with these credentials: ${why}; ${remedy}`;
  return new SwarmError("Unauthenticated", message, { cause: error, reason: because("cannot-connect") });
}

/** Throws Unauthenticated. A server would only close the connection. */
export function checkNotExpired(credentials: Credentials, loginUrl?: string): void {
  const expiry = expiryOf(credentials);
  if (expiry.getTime() >= Date.now()) return;
  const remedy =
    loginUrl === undefined
      ? 'get a new context from an admin ("tsswarm user rotate"), then run "tsswarm context import --force"'
      : `run "tsswarm context login ${loginUrl}" again`;
  throw new SwarmError("Unauthenticated", `the client certificate expired at ${expiry.toISOString()}: ${remedy}`);
}

/** In TLS 1.3, a rejected client certificate is reported only on the first request. */
export function describeTlsError(error: unknown): string {
  const { code = "", reason } = error as { readonly code?: string; readonly reason?: string };
  const text = reason ?? errorText(error);
  if (code === LOCKED_CODE) return LOCKED_MESSAGE;
  if (UNTRUSTED.test(code))
    return `its certificate is not from the expected CA (${text}); check that the credentials are for this cluster`;
  if (code.startsWith("CERT_")) return `its ${text}; check the clocks of both hosts`;
  if (/ALERT.*(CERTIFICATE|UNKNOWN_CA|DECRYPT)/.test(code)) return `it rejected the client certificate (${text})`;
  if (code.startsWith("ERR_SSL_")) return `TLS handshake failed (${text}); check the address and the port`;
  if (code === "ECONNRESET" || code === "EPIPE")
    return "it closed the connection; check the port, and that the credentials are for this cluster";
  return describeConnectionError(text || code);
}
