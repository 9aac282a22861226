// A server's listening socket. It tracks connections so that it can close them all, and limits unauthenticated ones so
// that they cannot lock others out. A new connection is always accepted, evicting the oldest of the busiest source.

import { type Server, type Socket, createServer } from "node:net";
import { systemClock } from "../base/clock.ts";

/** Unauthenticated connections per source address. Many nodes may share one address. */
export const UNAUTHENTICATED_PER_SOURCE_MAX = 128;
const UNAUTHENTICATED_MAX = 1_024;
/** Time to authenticate. A joining node makes three calls within it, and other nodes call immediately. */
const AUTHENTICATION_TIMEOUT_MS = 60_000;
/** What a connection may send before it authenticates. A join needs a few KiB. */
export const UNAUTHENTICATED_BYTES_MAX = 1_048_576;
/** TLS reads a socket without JavaScript seeing the bytes, so their count is polled. */
const BYTES_CHECK_MS = 100;
/** All nodes connect to a new leader at once. This is the default limit of Linux; Node would ask for 511. */
const BACKLOG = 4_096;

interface PendingConnection {
  readonly socket: Socket;
  readonly source: string;
  readonly forget: () => void;
}

export class Listener {
  readonly #server: Server;
  readonly #open = new Set<Socket>();
  /** By the peer's "address:port", oldest first. */
  readonly #unproven = new Map<string, PendingConnection>();
  #isCheckingBytes = false;

  constructor(onConnection: (socket: Socket) => void) {
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
      this.#take(socket);
      onConnection(socket);
    });
  }

  /** Resolves with the port, or 0 for a Unix socket. Rejects with the system error. */
  async listen(
    at: { readonly path: string } | { readonly fd: number } | { readonly host: string; readonly port: number },
  ): Promise<number> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once("error", reject);
      this.#server.listen({ ...at, backlog: BACKLOG }, () => {
        this.#server.removeListener("error", reject);
        resolve();
      });
    });
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? address.port : 0;
  }

  /** The bound address. Empty for a Unix socket. */
  get host(): string {
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? address.address : "";
  }

  /** Marks the connection from "address:port" as authenticated. */
  proven(peer: string): void {
    this.#unproven.get(peer)?.forget();
  }

  /** Stops accepting connections. Open ones continue. */
  stop(): void {
    this.#server.close();
  }

  /** Destroys all connections. */
  cut(): void {
    for (const socket of this.#open) socket.destroy();
  }

  #take(socket: Socket): void {
    this.#open.add(socket);
    socket.on("error", () => undefined);
    socket.once("close", () => this.#open.delete(socket));
    const { remoteAddress: source, remotePort } = socket;
    // Only root can connect to the Unix socket.
    if (source === undefined) return;
    const peer = `${source}:${remotePort ?? 0}`;
    const cancel = systemClock.after(AUTHENTICATION_TIMEOUT_MS, () => socket.destroy());
    const forget = (): void => {
      cancel();
      socket.removeListener("close", forget);
      this.#unproven.delete(peer);
    };
    socket.once("close", forget);
    this.#unproven.set(peer, { socket, source, forget });
    const sources = [...Map.groupBy(this.#unproven.values(), (each) => each.source).values()];
    const busiest = sources.reduce((most, each) => (each.length > most.length ? each : most));
    if (busiest.length > UNAUTHENTICATED_PER_SOURCE_MAX || this.#unproven.size > UNAUTHENTICATED_MAX) {
      busiest[0]?.forget();
      busiest[0]?.socket.destroy();
    }
    if (!this.#isCheckingBytes) this.#checkBytes();
  }

  #checkBytes(): void {
    for (const { socket } of this.#unproven.values())
      if (socket.bytesRead > UNAUTHENTICATED_BYTES_MAX) socket.destroy();
    this.#isCheckingBytes = this.#unproven.size > 0;
    if (this.#isCheckingBytes) systemClock.after(BYTES_CHECK_MS, () => this.#checkBytes());
  }
}
