// The connections of authenticated users on one manager. Calls are authorized when they start, so a stream ends only
// because its connection is closed here: when the user's access changes, or when this manager can no longer tell.

import type { Socket } from "node:net";
import type { GroupManager } from "../../../manager/index.ts";
import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { type SwarmError, errorText, exhausted, isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { type NormalizedUser, callerName } from "../../../proto/model/users/user.ts";

export const CONNECTIONS_PER_USER_MAX = 128;
/** Below the API server's limit on idle connections, so that users cannot evict local clients. */
const CONNECTIONS_MAX = 1_024;
/** Time for the response to a change of the caller's own user. New calls are already authorized by the change. */
const GRACE_MS = 1_000;
const CHECK_MS = 250;
const QUORUM_CHECK_MS = 1_000;
/** Longer than an election. */
const CUT_OFF_MS = 5_000;

export interface UserConnectionsOptions {
  readonly manager: Pick<GroupManager, "hasMajority"> & { readonly users: Pick<GroupManager["users"], "find"> };
  readonly clock: Clock;
  readonly logger: Logger;
}

interface Connection {
  readonly user: NormalizedUser;
  readonly keyHash: string;
  isClosing: boolean;
}

export class UserConnections {
  readonly #options: UserConnectionsOptions;
  readonly #open = new Map<Socket, Connection>();
  /** Set while there are connections. */
  #watching: AbortController | undefined;

  constructor(options: UserConnectionsOptions) {
    this.#options = options;
  }

  /** `user` is the result of authenticating the open socket. Throws ResourceExhausted. */
  add(socket: Socket, { keyHash, user }: Pick<Connection, "keyHash" | "user">): void {
    const own = [...this.#open.values()].filter((each) => each.user.id === user.id && each.user.person === user.person);
    if (own.length >= CONNECTIONS_PER_USER_MAX)
      throw tooMany(`user ${callerName(user)} has ${CONNECTIONS_PER_USER_MAX} connections to this manager`);
    if (this.#open.size >= CONNECTIONS_MAX) throw tooMany(`users have ${CONNECTIONS_MAX} connections to this manager`);
    this.#open.set(socket, { user, keyHash, isClosing: false });
    socket.once("close", () => {
      this.#open.delete(socket);
      if (this.#open.size > 0) return;
      this.#watching?.abort();
      this.#watching = undefined;
    });
    if (this.#watching !== undefined) return;
    const { signal } = (this.#watching = new AbortController());
    void Promise.all([this.#watchUsers(signal), this.#watchQuorum(signal)]).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
  }

  closeAll(): void {
    for (const socket of this.#open.keys()) socket.destroy();
  }

  /** Polls, because neither an expiry nor a Raft snapshot is a change of one user. */
  async #watchUsers(signal: AbortSignal): Promise<never> {
    const { clock, logger } = this.#options;
    for (;;) {
      await clock.sleep(CHECK_MS, signal);
      for (const [socket, connection] of this.#open) {
        const reason = connection.isClosing ? undefined : this.#reasonToClose(connection);
        if (reason === undefined) continue;
        logger.info("closing a user's connection", { user: callerName(connection.user), reason });
        connection.isClosing = true;
        socket.once(
          "close",
          clock.after(GRACE_MS, () => socket.destroy()),
        );
      }
    }
  }

  #reasonToClose({ keyHash, user }: Connection): string | undefined {
    try {
      const current = this.#options.manager.users.find(keyHash);
      return (current.id === user.id && current.spec === user.spec) || accessOf(current) === accessOf(user)
        ? undefined
        : "the user's permissions changed";
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      return error.message;
    }
  }

  /** A manager that is cut off from the leader would not learn that a user was removed. */
  async #watchQuorum(parent: AbortSignal): Promise<never> {
    const { clock, logger, manager } = this.#options;
    const deadline = { clock, ms: CUT_OFF_MS - QUORUM_CHECK_MS, what: "reaching the leader", parent };
    for (;;) {
      await clock.sleep(QUORUM_CHECK_MS, parent);
      await withDeadline(deadline, async (signal) => {
        while (!(await abortable(manager.hasMajority(signal), signal))) await clock.sleep(CHECK_MS, signal);
      }).catch((error: unknown) => {
        if (parent.aborted || !isSwarmError(error)) throw error;
        logger.warn("closing all users' connections", { reason: errorText(error) });
        this.closeAll();
      });
    }
  }
}

function accessOf({ id, spec }: NormalizedUser): string {
  return JSON.stringify([id, spec.role, spec.stacks, spec.allow, spec.limits]);
}

function tooMany(what: string): SwarmError {
  return exhausted(`${what}; close some and try again`);
}
