// The nodes' current sessions. Registers them, and checks that a call belongs to one.

import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, preconditionError, unavailable } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { Random } from "../../../proto/base/random.ts";
import { newId } from "../../../proto/model/ids.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { Caller } from "../../../proto/rpc/caller.ts";
import type { Store } from "../../persistence/store/store.ts";
import { RateLimit } from "./rate-limit.ts";
import { Session } from "./session.ts";

const REGISTRATIONS_MAX = 3;
const REGISTRATIONS_WINDOW_MS = 8_000;

export interface SessionRegistryOptions {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

export class SessionRegistry {
  readonly #options: SessionRegistryOptions;
  readonly #registrations: RateLimit;
  /** By node id. Invariant: at most one session per node, and no ended sessions. */
  readonly #sessions = new Map<string, Session>();
  #closeReason: SwarmError | undefined;

  constructor(options: SessionRegistryOptions) {
    const { clock } = options;
    this.#options = options;
    this.#registrations = new RateLimit({ clock, max: REGISTRATIONS_MAX, windowMs: REGISTRATIONS_WINDOW_MS });
  }

  get(nodeId: string): Session | undefined {
    return this.#sessions.get(nodeId);
  }

  values(): Iterable<Session> {
    return this.#sessions.values();
  }

  /** Resumes the node's session, or replaces it with a new one. */
  register(nodeId: string, sessionId: string): Session {
    if (this.#closeReason !== undefined) throw this.#closeReason;
    this.node(nodeId);
    const before = this.#sessions.get(nodeId);
    if (before !== undefined && before.id === sessionId) return before;
    if (!this.#registrations.admit(nodeId))
      throw unavailable(`node ${nodeId} is registering too often; wait a few seconds`);
    this.end(nodeId, preconditionError(`a newer session of node ${nodeId} replaced this one`));
    const session = new Session({ id: newId(this.#options.random), nodeId });
    this.#sessions.set(nodeId, session);
    this.#options.logger.info("node registered", { node: nodeId });
    return session;
  }

  /** Throws unless the id is that of the caller's current session. */
  current(caller: Caller, sessionId: string): Session {
    const { id } = this.node(nodeOf(caller).nodeId);
    const session = this.#sessions.get(id);
    if (session?.id !== sessionId) throw preconditionError(`node ${id} has no session with this id; register again`);
    return session;
  }

  /** Throws if the node has been removed. */
  node(nodeId: string): NormalizedNode {
    const node = this.#options.store.view().nodes.get(nodeId);
    if (node === undefined) throw removed(nodeId);
    return node;
  }

  end(nodeId: string, reason: SwarmError): void {
    const session = this.#sessions.get(nodeId);
    this.#sessions.delete(nodeId);
    session?.end(reason);
  }

  /** Ends all sessions and rejects new ones. */
  close(): void {
    this.#closeReason = unavailable("the manager is stopping");
    for (const nodeId of this.#sessions.keys()) this.end(nodeId, this.#closeReason);
  }
}

export function nodeOf(caller: Caller): { readonly nodeId: string; readonly addr: string } {
  if (caller.kind !== "node")
    throw new SwarmError("PermissionDenied", "only nodes of the cluster may call the dispatcher");
  return caller;
}

export function removed(nodeId: string): SwarmError {
  return new SwarmError("PermissionDenied", `node ${nodeId} was removed from the cluster`);
}
