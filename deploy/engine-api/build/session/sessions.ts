// POST /session: connections on which a client serves its files and secrets, and builds are the callers.

import { EventEmitter, once } from "node:events";
import { abortable, withDeadline } from "../../../../proto/base/abort.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";
import { GrpcClient } from "../../../../proto/buildkit/client.ts";
import { http2 } from "../../http/answer.ts";
import type { Backend, Route } from "../../route.ts";
import { refusal } from "../asked.ts";

export const ARRIVAL_MS = 60_000;

export interface Session {
  readonly client: GrpcClient;
  /** The same for the same folder; may be empty. */
  readonly sharedKey: string;
}

class Sessions {
  readonly #clock: Clock;
  readonly #open = new Map<string, Session>();
  readonly #arrivals = new EventEmitter().setMaxListeners(0);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  has(id: string): boolean {
    return this.#open.has(id);
  }

  /** Until its connection closes. */
  async keep(id: string, session: Session): Promise<void> {
    this.#open.set(id, session);
    this.#arrivals.emit(`session ${id}`, session);
    await session.client.closed;
    this.#open.delete(id);
  }

  /** A build may be asked for before its session has come. */
  async find(id: string, parent: AbortSignal): Promise<Session> {
    const open = this.#open.get(id);
    if (open !== undefined) return open;
    const deadline = { clock: this.#clock, ms: ARRIVAL_MS, what: "waiting for the client's POST /session", parent };
    const arrived = await withDeadline(deadline, (signal) =>
      abortable(once(this.#arrivals, `session ${id}`, { signal }), signal),
    );
    return arrived[0] as Session;
  }
}

const ofDaemons = new WeakMap<Backend, Sessions>();

export function sessionsOf(backend: Backend): Sessions {
  const sessions = ofDaemons.get(backend) ?? new Sessions(backend.clock);
  ofDaemons.set(backend, sessions);
  return sessions;
}

export const acceptSession: Route = (request, backend) => {
  const sessions = sessionsOf(backend);
  const id = request.header("X-Docker-Expose-Session-Uuid");
  if (id === "") throw refusal("a session needs the header X-Docker-Expose-Session-Uuid");
  if (sessions.has(id)) throw new SwarmError("AlreadyExists", `session ${id} already exists`);
  const sharedKey = request.header("X-Docker-Expose-Session-Sharedkey");
  return http2(request, (socket) => sessions.keep(id, { client: new GrpcClient(socket), sharedKey }));
};
