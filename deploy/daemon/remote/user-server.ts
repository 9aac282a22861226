// The TLS server for users. It hands a connection to the Docker API server only once its user is authenticated.

import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { type Server, type TLSSocket, createServer } from "node:tls";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError, unauthenticated } from "../../../proto/base/errors.ts";
import { sha256Hex } from "../../../proto/base/sha256.ts";
import { credentialOf } from "../../../proto/model/users/certificate.ts";
import { sanitizeUserName } from "../../../proto/rpc/caller.ts";
import type { TlsIdentity } from "../../../proto/rpc/tls.ts";
import { errorResponse } from "../http/server/response.ts";
import { serializeResponse } from "../http/server/send.ts";
import type { UserCaller } from "./api.ts";
import type { UserAdmission, UserAdmissionOptions } from "./user-admission.ts";

const HANDSHAKE_MS = 10_000;
/** Detects a dead client. The kernel of one that is only blocked still answers. */
const KEEP_ALIVE_MS = 30_000;

export interface UserServerOptions extends UserAdmissionOptions {
  /** Lifts the limits on unauthenticated connections from the one at "address:port". */
  readonly proven: (peer: string) => void;
}

/** Time to send the request and read the response. */
const OPEN_MS_MAX = 5_000;

interface CertifiedUser {
  readonly caller: UserCaller;
  /** Set if the user CA issued the certificate but TLS did not accept it, for example because it has expired. */
  readonly problem: SwarmError | undefined;
}

export class UserServer {
  readonly #options: UserServerOptions;
  readonly #users: UserAdmission;
  #tls: { readonly certPem: string; readonly server: Server } | undefined;

  constructor(options: UserServerOptions, users: UserAdmission) {
    this.#options = options;
    this.#users = users;
  }

  accept(socket: Socket, identity: TlsIdentity): void {
    if (this.#tls?.certPem !== identity.certPem)
      this.#tls = { certPem: identity.certPem, server: this.#createServer(identity) };
    this.#tls.server.emit("connection", socket.setKeepAlive(true, KEEP_ALIVE_MS));
  }

  #createServer({ caPem: ca, certPem: cert, keyPem: key }: TlsIdentity): Server {
    // The handshake accepts any client, so that #admit can tell a rejected one why.
    const clients = { requestCert: true, rejectUnauthorized: false, handshakeTimeout: HANDSHAKE_MS };
    return createServer({ ca, cert, key, minVersion: "TLSv1.3", ...clients })
      .on("secureConnection", (socket) => {
        socket.on("error", () => socket.destroy());
        void this.#admit(socket, ca).catch((error: unknown) => this.#reject(socket, error));
      })
      .on("tlsClientError", (error, socket) => {
        this.#options.logger.debug("a user's TLS handshake failed", { error: errorText(error) });
        socket.destroy();
      });
  }

  async #admit(socket: TLSSocket, caPem: string): Promise<void> {
    const { caller, problem } = certifiedUser(socket, caPem);
    // The lookup comes first because it explains an expiry better than TLS does.
    const user = await this.#users.authenticate(caller);
    if (problem !== undefined) throw problem;
    if (this.#users.accept(socket, caller, user)) this.#options.proven(caller.addr);
  }

  #reject(socket: TLSSocket, error: unknown): void {
    const { clock, logger } = this.#options;
    logger.debug("rejected a user's connection", { addr: socket.remoteAddress ?? "", error: errorText(error) });
    // Other errors come from a malformed certificate.
    if (isSwarmError(error)) rejectConnection(socket, error, clock);
    else socket.destroy();
  }
}

/** Answers the first request of a connection that is not admitted. Its bytes never reach the Docker API server. */
function rejectConnection(socket: Socket, error: SwarmError, clock: Clock): void {
  if (socket.destroyed) return;
  socket.once(
    "close",
    clock.after(OPEN_MS_MAX, () => socket.destroy()),
  );
  const response = errorResponse(error, error.code === "ResourceExhausted" ? 429 : undefined);
  // Clients treat a response that precedes their request as a broken connection. Further input is discarded.
  socket.once("data", (first: Buffer) => {
    socket.end(serializeResponse(first.toString("latin1", 0, 5) === "HEAD " ? { ...response, body: "" } : response));
  });
}

/**
 * Identifies a user by the certificate of their connection. Whether that user still exists is checked afterwards.
 * Throws Unauthenticated unless the user CA issued the client's certificate.
 */
function certifiedUser(socket: TLSSocket, caPem: string): CertifiedUser {
  const certificate = socket.getPeerX509Certificate();
  if (certificate === undefined)
    throw unauthenticated("this port requires a user's certificate; an admin can issue one with `tsswarm user create`");
  if (!certificate.verify(new X509Certificate(caPem).publicKey))
    throw unauthenticated("the certificate was not issued to a user of this cluster; ask an admin for a context");
  const name = sanitizeUserName(/^CN=(.+)$/m.exec(certificate.subject)?.[1] ?? "");
  const keyHash = sha256Hex(certificate.publicKey.export({ format: "der", type: "spki" }));
  const caller: UserCaller = {
    kind: "user",
    name,
    keyHash: credentialOf({ name, keyHash }),
    addr: `${socket.remoteAddress ?? ""}:${socket.remotePort ?? 0}`,
  };
  if (socket.authorized) return { caller, problem: undefined };
  const reason = String(socket.authorizationError);
  const message = `the certificate of user ${caller.name} is not valid (${reason}); check the managers' clocks`;
  return { caller, problem: unauthenticated(message) };
}
