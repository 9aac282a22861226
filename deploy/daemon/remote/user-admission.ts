// Hands users' connections to the Docker API server. Those from the cluster port and from the dashboard share each
// user's limits, and are revoked together.

import type { Socket } from "node:net";
import { withDeadline } from "../../../proto/base/abort.ts";
import type { NormalizedUser } from "../../../proto/model/users/user.ts";
import type { RemoteApi, UserCaller } from "./api.ts";
import { UserConnections, type UserConnectionsOptions } from "./user-connections.ts";
import { UserRequests } from "./user-requests.ts";

const AUTHENTICATE_MS = 10_000;

export interface UserAdmissionOptions extends UserConnectionsOptions {
  readonly api: RemoteApi;
}

export class UserAdmission {
  readonly #options: UserAdmissionOptions;
  readonly #connections: UserConnections;
  readonly #requests: UserRequests;
  #isClosed = false;

  constructor(options: UserAdmissionOptions) {
    this.#options = options;
    this.#connections = new UserConnections(options);
    this.#requests = new UserRequests(options.clock);
  }

  /** Throws Unauthenticated, or Unavailable without a quorum. */
  authenticate(caller: UserCaller): Promise<NormalizedUser> {
    const { api, clock } = this.#options;
    const deadline = { clock, ms: AUTHENTICATE_MS, what: "looking up the user" };
    return withDeadline(deadline, (signal) => api.authenticate(caller, signal));
  }

  /** `user` is the result of `authenticate`. Returns false if it closed the socket. Throws ResourceExhausted. */
  accept(socket: Socket, caller: UserCaller, user: NormalizedUser): boolean {
    if (socket.destroyed || socket.readableEnded || this.#isClosed) {
      socket.destroy();
      return false;
    }
    const { name } = user.spec;
    this.#connections.add(socket, { user, keyHash: caller.keyHash });
    const admit = (signal: AbortSignal): Promise<void> => this.#requests.admit(name, signal);
    this.#options.api.acceptAs(socket, { caller: { ...caller, name }, isOnUnixSocket: false, admit });
    return true;
  }

  /** Closes all connections, and admits no more. */
  close(): void {
    this.#isClosed = true;
    this.#connections.closeAll();
  }
}
