// Identifies a user by the certificate of their connection. Whether that user still exists is checked afterwards.

import { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import { SwarmError, unauthenticated } from "../../../proto/base/errors.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import { sanitizeUserName } from "../../../proto/rpc/caller.ts";
import type { UserCaller } from "./api.ts";

export interface CertifiedUser {
  readonly caller: UserCaller;
  /** Set if the user CA issued the certificate but TLS did not accept it, for example because it has expired. */
  readonly problem: SwarmError | undefined;
}

/** Throws Unauthenticated unless the user CA issued the client's certificate. */
export function certifiedUser(socket: TLSSocket, caPem: string): CertifiedUser {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined)
    throw unauthenticated("this port requires a user's certificate; an admin can issue one with `tsswarm user create`");
  if (!certificate.verify(new X509Certificate(caPem).publicKey))
    throw unauthenticated("the certificate was not issued to a user of this cluster; ask an admin for a context");
  const caller: UserCaller = {
    kind: "user",
    name: sanitizeUserName(/^CN=(.+)$/m.exec(certificate.subject)?.[1] ?? ""),
    keyHash: sha256Hex(certificate.publicKey.export({ format: "der", type: "spki" })),
    addr: `${socket.remoteAddress ?? ""}:${socket.remotePort ?? 0}`,
  };
  if (socket.authorized) return { caller, problem: undefined };
  const reason = String(socket.authorizationError);
  const message = `the certificate of user ${caller.name} is not valid (${reason}); check the managers' clocks`;
  return { caller, problem: unauthenticated(message) };
}
