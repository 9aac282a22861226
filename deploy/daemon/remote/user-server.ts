// The TLS server for users. It hands a connection to the Docker API server only once its user is authenticated.

import type { Socket } from "node:net";
import { type Server, type TLSSocket, createServer } from "node:tls";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { TlsIdentity } from "../../../proto/rpc/tls.ts";
import { rejectConnection } from "./reject.ts";
import type { UserAdmission, UserAdmissionOptions } from "./user-admission.ts";
import { certifiedUser } from "./user-certificate.ts";

const HANDSHAKE_MS = 10_000;
/** Detects a dead client. The kernel of one that is only blocked still answers. */
const KEEP_ALIVE_MS = 30_000;

export interface UserServerOptions extends UserAdmissionOptions {
  /** Lifts the limits on unauthenticated connections from the one at "address:port". */
  readonly proven: (peer: string) => void;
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
