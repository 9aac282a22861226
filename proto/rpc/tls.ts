// Mutual TLS 1.3 between nodes, with certificates from the cluster's root CA. A client without a certificate is
// admitted as anonymous, which is how nodes join. A client with a bad certificate is rejected.

import { X509Certificate } from "node:crypto";
import type { ConnectionOptions, PeerCertificate, SecureContext, SecureContextOptions } from "node:tls";
import { createSecureContext } from "node:tls";
import { ChannelCredentials, type ChannelOptions, ServerCredentials } from "@grpc/grpc-js";
import { SwarmError, causedBy, invalid } from "../base/errors.ts";
import { digestOf } from "./roots.ts";

export interface TlsIdentity {
  readonly certPem: string;
  readonly keyPem: string;
  /** The cluster's root certificate. During a rotation, the next one follows it. */
  readonly caPem: string;
}

export interface ClientSecurity {
  readonly credentials: ChannelCredentials;
  readonly options: ChannelOptions;
}

/** The organizational unit of a node certificate gives its role, as in SwarmKit. */
export const ROLE_UNITS = { worker: "swarm-worker", manager: "swarm-manager" } as const;

export type NodeRoleName = keyof typeof ROLE_UNITS;

/** In characters of PEM. */
const PEM_LENGTH_MAX = 65_536;

class NodeServerCredentials extends ServerCredentials {
  readonly #identity: () => TlsIdentity;

  constructor(identity: () => TlsIdentity) {
    super({ requestCert: true, rejectUnauthorized: false }, serverContext(identity()));
    this.#identity = identity;
  }

  /** New connections use the current identity. Existing ones keep theirs. */
  reload(): void {
    this.updateSecureContextOptions(serverContext(this.#identity()));
  }

  override _equals(other: ServerCredentials): boolean {
    return this === other;
  }
}

/** Calls `identity` immediately and on each `reload()`. Use it with `tlsCallerOf` (tls-caller.ts). */
export function serverCredentials(identity: () => TlsIdentity): ServerCredentials & { reload(): void } {
  return new NodeServerCredentials(identity);
}

export function serverContext(identity: TlsIdentity): SecureContextOptions {
  return { ca: identity.caPem, cert: identity.certPem, key: identity.keyPem, minVersion: "TLSv1.3" };
}

/** For calling a manager as this node. After a renewal, create new credentials and a new channel. */
export function clientCredentials(identity: TlsIdentity): ClientSecurity {
  return toManager(contextOf(identity));
}

/** For calling the node with this ID, whatever its role. */
export function peerCredentials(identity: TlsIdentity, nodeId: string): ClientSecurity {
  return toPeer(contextOf(identity), (certificate) => peerProblem(certificate, nodeId));
}

/** Like `peerCredentials`, for a connection without gRPC. */
export function peerConnection(identity: TlsIdentity, nodeId: string): ConnectionOptions {
  return {
    secureContext: contextOf(identity),
    rejectUnauthorized: true,
    checkServerIdentity: (_host, certificate) => peerProblem(certificate, nodeId),
  };
}

/** For calling a manager anonymously, verified against this root certificate. Used to join. */
export function anonymousCredentials(pin: { readonly caPem: string }): ClientSecurity {
  return toManager(createSecureContext({ ca: pin.caPem, minVersion: "TLSv1.3" }));
}

/** Does not verify the server. Use it only to fetch the root certificate, which `checkRoot` then verifies. */
export function uncheckedCredentials(): ClientSecurity {
  const context = createSecureContext({ minVersion: "TLSv1.3" });
  return {
    credentials: ChannelCredentials.createFromSecureContext(context, { rejectUnauthorized: false }),
    options: SERVER_NAME,
  };
}

/**
 * Managers are verified by role and root CA, not by hostname. A name is sent because SNI does not allow an IP address.
 */
const SERVER_NAME: ChannelOptions = { "grpc.ssl_target_name_override": ROLE_UNITS.manager };

function toManager(context: ReturnType<typeof createSecureContext>): ClientSecurity {
  return toPeer(context, managerProblem);
}

function toPeer(
  context: ReturnType<typeof createSecureContext>,
  problem: (certificate: PeerCertificate) => Error | undefined,
): ClientSecurity {
  return {
    credentials: ChannelCredentials.createFromSecureContext(context, {
      checkServerIdentity: (_host, certificate) => problem(certificate),
    }),
    options: SERVER_NAME,
  };
}

function managerProblem(certificate: PeerCertificate): Error | undefined {
  const { CN, OU } = subjectOf(certificate);
  if (OU === ROLE_UNITS.manager) return undefined;
  return new Error(`its certificate (${CN ?? "unnamed"}) is not a manager certificate`);
}

function peerProblem(certificate: PeerCertificate, nodeId: string): Error | undefined {
  const { CN, OU } = subjectOf(certificate);
  if (CN === nodeId && (OU === ROLE_UNITS.manager || OU === ROLE_UNITS.worker)) return undefined;
  return new Error(`its certificate (${CN ?? "unnamed"}) does not belong to node ${nodeId}`);
}

/** Despite its type, a certificate may have no subject. */
function subjectOf(certificate: PeerCertificate): {
  readonly OU?: string | string[] | undefined;
  readonly CN?: string | undefined;
} {
  return (certificate.subject as { readonly OU?: string | string[]; readonly CN?: string } | undefined) ?? {};
}

/** "sha256:<hex>" of the certificate's DER. Throws InvalidArgument for an invalid certificate. */
export function certificateDigest(pem: string): string {
  if (pem.length > PEM_LENGTH_MAX) throw invalid("the certificate is too long");
  try {
    return digestOf(new X509Certificate(pem));
  } catch (error) {
    throw causedBy(error, "InvalidArgument", "not a certificate");
  }
}

/** Throws PermissionDenied unless the root certificate matches the join token's digest. */
export function checkRoot(pem: string, expected: { readonly caDigest: string; readonly peer: string }): void {
  if (certificateDigest(pem) === expected.caDigest) return;
  throw new SwarmError(
    "PermissionDenied",
    `${expected.peer} belongs to a different cluster than the join token: its root certificate does not match. ` +
      "Its root CA may have been rotated. Check the address, or get that cluster's token with `tsswarm swarm join-token worker` on one of its managers",
  );
}

function contextOf({ caPem, certPem, keyPem }: TlsIdentity): SecureContext {
  return createSecureContext({ ca: caPem, cert: certPem, key: keyPem, minVersion: "TLSv1.3" });
}
