// The CLI's channel to a daemon's Unix socket. It connects on first use, and again on the first call after the
// connection has closed. There are no keepalive pings, because a user may suspend either end indefinitely.

import type { IncomingHttpHeaders } from "node:http2";
import { type Socket, connect } from "node:net";
import { SwarmError } from "../../base/errors.ts";
import { GrpcClient } from "../../buildkit/client.ts";
import type { Client, Service } from "../methods.ts";
import { STATUS, fromWire, statusFromHeaders } from "../status.ts";
import { type Call, type Session, clientOf, responsesOf } from "./calls.ts";

export class SocketChannel {
  readonly path: string;
  #session: (Session & { readonly socket: Socket }) | undefined;
  readonly #activeCalls = new Set<Call>();
  #isClosed = false;

  /** `path` must be absolute. */
  constructor(path: string) {
    this.path = path;
  }

  client<S extends Service>(service: S): Client<S> {
    return clientOf(service, (call) => this.#responses(call));
  }

  /** Calls in progress continue. */
  close(): void {
    this.#isClosed = true;
    this.#releaseIfIdle();
  }

  async *#responses(call: Call): AsyncGenerator {
    if (this.#isClosed) throw new SwarmError("Cancelled", "the connection was closed");
    const { signal } = call.options;
    const end = (): void => {
      signal.removeEventListener("abort", end);
      this.#activeCalls.delete(call);
      this.#releaseIfIdle();
    };
    this.#activeCalls.add(call);
    // A caller may abort a stream and never read it again, in which case the `finally` below never runs.
    signal.addEventListener("abort", end);
    try {
      yield* responsesOf(call, () => Promise.resolve(this.#connect()));
    } finally {
      end();
    }
  }

  #connect(): Session {
    if (this.#session?.client.isOpen !== true) {
      const peer = `the tsswarm daemon at unix://${this.path}`;
      const broken = (details: string): SwarmError => fromWire({ code: STATUS.UNAVAILABLE, details }, peer);
      const failureOf = (trailers: IncomingHttpHeaders): SwarmError | undefined =>
        trailers["grpc-status"] === undefined ? broken("Connection dropped") : statusFromHeaders(trailers, peer);
      const socket = connect({ path: this.path });
      this.#session = { peer, socket, client: new GrpcClient(socket, { broken, failureOf }) };
    }
    this.#session.socket.ref();
    return this.#session;
  }

  /** A script need not close its client, so an idle connection must not keep the process alive. */
  #releaseIfIdle(): void {
    if (this.#activeCalls.size > 0) return;
    if (this.#isClosed) this.#session?.client.close();
    else this.#session?.socket.unref();
  }
}
