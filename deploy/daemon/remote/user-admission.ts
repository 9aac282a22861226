// Hands users' connections to the Docker API server. Those from the cluster port and from the dashboard share each
// user's limits, and are revoked together.

import type { Socket } from "node:net";
import { withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { type SwarmError, exhausted } from "../../../proto/base/errors.ts";
import { type NormalizedUser, callerName } from "../../../proto/model/users/user.ts";
import { REQUESTS_PER_USER_MAX } from "../http/server/peer.ts";
import type { RemoteApi, UserCaller } from "./api.ts";
import { Pacer } from "./pacer.ts";
import { UserConnections, type UserConnectionsOptions } from "./user-connections.ts";

const AUTHENTICATE_MS = 10_000;

export interface UserAdmissionOptions extends UserConnectionsOptions {
  readonly api: Omit<RemoteApi, "signIns">;
}

const RATE = { perSecond: 100, burst: 500 } as const;

/** Limits each user's requests and RPCs on one manager, so that no user can starve the others or the local socket. */
export class UserRequests {
  readonly #pacer: Pacer;
  readonly #active = new Map<string, number>();

  constructor(clock: Clock) {
    this.#pacer = new Pacer(clock, RATE);
  }

  /** Waits for the user's turn, and counts the request until the signal aborts. Throws ResourceExhausted. */
  async admit(name: string, signal: AbortSignal): Promise<void> {
    signal.throwIfAborted();
    if ((this.#active.get(name) ?? 0) >= REQUESTS_PER_USER_MAX)
      throw tooMany(`user ${name} has ${REQUESTS_PER_USER_MAX} requests in progress on this manager`);
    this.#count(name, 1);
    signal.addEventListener("abort", () => this.#count(name, -1), { once: true });
    if (!(await this.#pacer.turn(name, signal)))
      throw tooMany(`user ${name} sends more than ${RATE.perSecond} requests per second`);
  }

  #count(name: string, change: number): void {
    const count = (this.#active.get(name) ?? 0) + change;
    if (count === 0) this.#active.delete(name);
    else this.#active.set(name, count);
  }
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
    const name = callerName(user);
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

function tooMany(what: string): SwarmError {
  return exhausted(`${what}; try again later`);
}
