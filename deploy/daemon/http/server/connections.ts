// Connection limits. A connection with no active request is idle, even if it has sent part of a header. Idle
// connections are closed after a timeout, or oldest first when there are too many. A new client can therefore always
// connect, and a quiet stream is never cut.

import type { Socket } from "node:net";
import type { Clock } from "../../../../proto/base/clock.ts";
import { SwarmError } from "../../../../proto/base/errors.ts";

export const IDLE_MAX = 2_048;
export const IDLE_MS = 300_000;
const REQUESTS_MAX = 8_192;
const CLIENT_CLOSED = new SwarmError("Cancelled", "the client has closed its connection");

export class Connections {
  readonly #clock: Clock;
  /** The active requests of each connection. */
  readonly #open = new Map<Socket, Set<AbortController>>();
  /** Oldest first. The value cancels the idle timer. */
  readonly #idle = new Map<Socket, () => void>();
  /** Connections whose requests are limited elsewhere, so that they cannot overload the others. */
  readonly #limited = new WeakSet<Socket>();
  #requests = 0;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  get isOverloaded(): boolean {
    return this.#requests > REQUESTS_MAX;
  }

  add(socket: Socket, { hasOwnLimit }: { readonly hasOwnLimit?: boolean } = {}): void {
    if (hasOwnLimit === true) this.#limited.add(socket);
    this.#open.set(socket, new Set());
    // A broken connection also emits "close", which does the cleanup.
    socket.on("error", () => undefined);
    socket.once("close", () => {
      this.abandon(socket);
      this.#markActive(socket);
      this.#open.delete(socket);
    });
    this.#markIdle(socket);
  }

  isIdle(socket: Socket): boolean {
    return this.#idle.has(socket);
  }

  /** Aborts the connection's requests. */
  abandon(socket: Socket): void {
    for (const request of this.#open.get(socket) ?? []) request.abort(CLIENT_CLOSED);
  }

  /** The signal aborts when the connection is abandoned or `serve` has settled. */
  async during(socket: Socket, serve: (signal: AbortSignal) => Promise<void>): Promise<void> {
    const requests = this.#open.get(socket);
    if (requests === undefined) return;
    const request = new AbortController();
    requests.add(request);
    const weight = this.#limited.has(socket) ? 0 : 1;
    this.#requests += weight;
    this.#markActive(socket);
    await serve(request.signal);
    request.abort(CLIENT_CLOSED);
    requests.delete(request);
    this.#requests -= weight;
    if (requests.size === 0 && !socket.destroyed) this.#markIdle(socket);
  }

  #markIdle(socket: Socket): void {
    this.#idle.set(
      socket,
      this.#clock.after(IDLE_MS, () => socket.destroy()),
    );
    const [oldest] = this.#idle.keys();
    if (oldest === undefined || this.#idle.size <= IDLE_MAX) return;
    this.#markActive(oldest);
    oldest.destroy();
  }

  #markActive(socket: Socket): void {
    this.#idle.get(socket)?.();
    this.#idle.delete(socket);
  }
}
