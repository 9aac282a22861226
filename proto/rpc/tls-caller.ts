// Identifies the peer of a TLS connection by its certificate. A peer without one is anonymous. A bad one is an error,
// never anonymous.

import { X509Certificate } from "node:crypto";
import { TLSSocket } from "node:tls";
import { assert } from "../base/assert.ts";
import { type Clock, systemClock } from "../base/clock.ts";
import { unauthenticated, unavailable } from "../base/errors.ts";
import { DEFAULTS } from "../model/defaults.ts";
import type { Caller } from "./caller.ts";
import { issuerDigest, keyHashOf } from "./roots.ts";
import { ROLE_UNITS } from "./tls.ts";

type NodeCaller = Extract<Caller, { readonly kind: "node" }>;

/** The result of the handshake, cached for the life of the connection. */
type PeerIdentity =
  | { readonly kind: "anonymous" }
  | {
      readonly kind: "node";
      readonly node: Omit<NodeCaller, "kind" | "addr">;
      readonly expiresAtMs: number;
      readonly certificate: string;
    }
  | { readonly kind: "expired"; readonly certificate: string }
  | { readonly kind: "refused"; readonly reason: string };

const proofs = new WeakMap<object, PeerIdentity>();

/**
 * For listeners with `serverCredentials`. Throws Unauthenticated if the certificate is from another cluster or has no
 * role. A certificate that has expired, even after connecting, can only be renewed.
 */
export function tlsCallerOf(call: { getPeer(): string }, clock: Pick<Clock, "now"> = systemClock): Caller {
  const session = sessionOf(call);
  let proof = proofs.get(session);
  if (proof === undefined) {
    proof = identifyPeer(session.socket);
    proofs.set(session, proof);
  }
  const addr = call.getPeer();
  switch (proof.kind) {
    case "anonymous":
      return { kind: "anonymous", addr };
    case "node":
      if (proof.expiresAtMs > clock.now()) return { kind: "node", ...proof.node, addr };
      return { kind: "expired", certificate: proof.certificate, addr };
    case "expired":
      return { ...proof, addr };
    case "refused":
      throw unauthenticated(proof.reason);
  }
}

/** The callers of one listener whose roots can change. A handshake shows only that a root was trusted at the time. */
export class TlsCallers {
  readonly #rootsPem: () => string;
  /** The certificate of each open connection that has made a call with one. */
  readonly #certificates = new Map<Session, X509Certificate>();

  constructor(rootsPem: () => string) {
    this.#rootsPem = rootsPem;
  }

  /** Like `tlsCallerOf`. */
  readonly callerOf = (call: { getPeer(): string }): Caller => {
    const caller = tlsCallerOf(call);
    const session = sessionOf(call);
    const proof = proofs.get(session);
    if (proof === undefined || !("certificate" in proof) || this.#certificates.has(session)) return caller;
    const certificate = new X509Certificate(Buffer.from(proof.certificate, "base64"));
    if (issuerDigest(certificate, this.#rootsPem()) === undefined)
      throw unauthenticated(foreignCertificateMessage("unknown root CA"));
    this.#certificates.set(session, certificate);
    session.once("close", () => this.#certificates.delete(session));
    return caller;
  };

  /** Closes the connections whose root is no longer trusted, with their calls. */
  closeUntrusted(): void {
    for (const [session, certificate] of this.#certificates)
      if (issuerDigest(certificate, this.#rootsPem()) === undefined) session.destroy();
  }
}

interface Session {
  readonly socket: TLSSocket;
  once(event: "close", listener: () => void): void;
  destroy(): void;
}

/** Inspects the socket, because grpc-js reports the same empty context for a missing certificate and a bad one. */
function sessionOf(call: object): Session {
  const session = at(at(at(call, "call"), "stream"), "session");
  const socket = at(session, "socket");
  if (socket === undefined) throw unavailable("the client disconnected");
  assert(socket instanceof TLSSocket, "only TLS listeners identify callers by certificate");
  return session as Session;
}

function at(value: unknown, key: string): unknown {
  return typeof value === "object" && value !== null ? (value as Readonly<Record<string, unknown>>)[key] : undefined;
}

function identifyPeer(socket: TLSSocket): PeerIdentity {
  // Despite its type, this is empty without a certificate and null after a disconnect.
  const certificate = socket.getPeerCertificate() as Partial<ReturnType<TLSSocket["getPeerCertificate"]>> | null;
  if (certificate?.raw === undefined) {
    return socket.authorized ? { kind: "refused", reason: "the connection is closed" } : { kind: "anonymous" };
  }
  const shown = certificate.raw.toString("base64");
  if (!socket.authorized) {
    const code = String(socket.authorizationError);
    if (code.includes("CERT_HAS_EXPIRED")) return { kind: "expired", certificate: shown };
    return { kind: "refused", reason: foreignCertificateMessage(code) };
  }
  const { CN, OU, O } = (certificate.subject ?? {}) as Readonly<Record<string, unknown>>;
  const role = OU === ROLE_UNITS.manager ? "manager" : OU === ROLE_UNITS.worker ? "worker" : undefined;
  if (role === undefined || typeof CN !== "string" || typeof O !== "string" || CN === "" || O === "") {
    return {
      kind: "refused",
      reason: "the certificate lacks a node ID, cluster ID or role",
    };
  }
  return {
    kind: "node",
    node: {
      nodeId: CN,
      role,
      clusterId: O,
      keyHash: keyHashOf(new X509Certificate(certificate.raw).publicKey),
      certifiedAtMs: Date.parse(certificate.valid_from ?? "") + DEFAULTS.certBackdateMs,
    },
    expiresAtMs: Date.parse(certificate.valid_to ?? ""),
    certificate: shown,
  };
}

function foreignCertificateMessage(code: string): string {
  return `the node's certificate was not issued by this cluster (${code}); the node must leave its old cluster and join this one`;
}
