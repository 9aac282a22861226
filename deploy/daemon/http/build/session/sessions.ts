// POST /session: reverse connections on which the client serves its files and secrets to builds.

import { EventEmitter, once } from "node:events";
import { type Duplex, duplexPair } from "node:stream";
import { abortable, withDeadline } from "../../../../../proto/base/abort.ts";
import type { Clock } from "../../../../../proto/base/clock.ts";
import { SwarmError, invalid } from "../../../../../proto/base/errors.ts";
import { GrpcClient } from "../../../../../proto/buildkit/client.ts";
import { CONTROL } from "../../../../../proto/buildkit/methods.ts";
import { type Handler, streaming } from "../../../../../proto/buildkit/server.ts";
import type { ApiRequest } from "../../server/request.ts";
import { http2 } from "../../server/response.ts";
import type { Backend, Route } from "../../route.ts";
import { tunnel } from "./tunnel.ts";

const SESSION_TIMEOUT_MS = 60_000;

export interface Session {
  readonly client: GrpcClient;
  /** Identifies the client's directory across sessions. May be empty. */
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

  /** Registers the session until its connection closes. */
  async keep(id: string, session: Session): Promise<void> {
    this.#open.set(id, session);
    this.#arrivals.emit(`session ${id}`, session);
    await session.client.closed;
    this.#open.delete(id);
  }

  /** Waits for the session, because the build request may arrive first. */
  async find(id: string, parent: AbortSignal): Promise<Session> {
    const open = this.#open.get(id);
    if (open !== undefined) return open;
    const deadline = {
      clock: this.#clock,
      ms: SESSION_TIMEOUT_MS,
      what: "waiting for the client's POST /session",
      parent,
    };
    const arrived = await withDeadline(deadline, (signal) =>
      abortable(once(this.#arrivals, `session ${id}`, { signal }), signal),
    );
    return arrived[0] as Session;
  }
}

const sessionsByBackend = new WeakMap<Backend, Sessions>();

/** A session serves its client's files, secrets and credentials, so each user has their own session IDs. */
export function sessionsOf(backend: Backend, { caller }: ApiRequest): Pick<Sessions, "find" | "has" | "keep"> {
  const sessions = sessionsByBackend.get(backend) ?? new Sessions(backend.clock);
  sessionsByBackend.set(backend, sessions);
  const own = (id: string): string => `${caller.kind === "user" ? caller.keyHash : "local"} ${id}`;
  return {
    has: (id) => sessions.has(own(id)),
    keep: (id, session) => sessions.keep(own(id), session),
    find: (id, signal) => sessions.find(own(id), signal),
  };
}

export const acceptSession: Route = (request, backend) =>
  http2(
    request,
    sessionRegistrar((name) => request.header(name), sessionsOf(backend, request)),
  );

/** Serves a session tunneled through a gRPC call. buildx opens an extra one when builds share a directory. */
export function sessionHandler(backend: Backend, request: ApiRequest): Handler {
  return streaming(CONTROL.session, async (call) => {
    const [ours, theirs] = duplexPair();
    const kept = sessionRegistrar((name) => call.metadata(name).join(), sessionsOf(backend, request))(ours);
    await Promise.race([kept, tunnel(theirs, call)]);
    ours.destroy();
  });
}

function sessionRegistrar(
  header: (name: string) => string,
  sessions: ReturnType<typeof sessionsOf>,
): (connection: Duplex) => Promise<void> {
  const id = header("x-docker-expose-session-uuid");
  if (id === "") throw invalid("missing header X-Docker-Expose-Session-Uuid");
  if (sessions.has(id)) throw new SwarmError("AlreadyExists", `session ${id} already exists`);
  const sharedKey = header("x-docker-expose-session-sharedkey");
  return (connection) => sessions.keep(id, { client: new GrpcClient(connection), sharedKey });
}
