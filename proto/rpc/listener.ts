// The sockets of one server. It knows each connection, so that closing ends them all, and bounds those that have not shown whose they are:
// who only connects cannot keep others out. A new one always gets in; the oldest one of the same source gives way.

import { type Server, type Socket, createServer } from "node:net";
import { systemClock } from "../base/clock.ts";

/** Connections from one address on which no node has called yet. Many nodes may be behind one address. */
export const UNPROVEN_OF_SOURCE_MAX = 128;
const UNPROVEN_MAX = 1_024;
/** A node that joins asks three things within this time; others call at once. */
const UNPROVEN_MS = 60_000;

interface Unproven {
  readonly socket: Socket;
  readonly source: string;
  readonly forget: () => void;
}

export class Listener {
  readonly #server: Server;
  readonly #open = new Set<Socket>();
  /** By "address:port" of the other end, oldest first. */
  readonly #unproven = new Map<string, Unproven>();

  constructor(onConnection: (socket: Socket) => void) {
    this.#server = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
      this.#take(socket);
      onConnection(socket);
    });
  }

  /** Settles with the port; 0 for a unix socket. Rejects with the system's error. */
  async listen(
    at: { readonly path: string } | { readonly fd: number } | { readonly host: string; readonly port: number },
  ): Promise<number> {
    await new Promise<void>((resolve, reject) => {
      this.#server.once("error", reject);
      this.#server.listen(at, () => {
        this.#server.removeListener("error", reject);
        resolve();
      });
    });
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? address.port : 0;
  }

  /** The address that it listens on; empty for a unix socket. */
  get host(): string {
    const address = this.#server.address();
    return typeof address === "object" && address !== null ? address.address : "";
  }

  /** A node has proved who it is on the connection from "address:port". */
  proven(peer: string): void {
    this.#unproven.get(peer)?.forget();
  }

  /** Nobody gets in from now on; what is open goes on. */
  stop(): void {
    this.#server.close();
  }

  /** Ends every connection at once. */
  cut(): void {
    for (const socket of this.#open) socket.destroy();
  }

  #take(socket: Socket): void {
    this.#open.add(socket);
    socket.on("error", () => undefined);
    socket.once("close", () => this.#open.delete(socket));
    const { remoteAddress: source, remotePort } = socket;
    // A unix socket is root's.
    if (source === undefined) return;
    const peer = `${source}:${remotePort ?? 0}`;
    const cancel = systemClock.after(UNPROVEN_MS, () => socket.destroy());
    const forget = (): void => {
      cancel();
      socket.removeListener("close", forget);
      this.#unproven.delete(peer);
    };
    socket.once("close", forget);
    this.#unproven.set(peer, { socket, source, forget });
    const all = [...this.#unproven.values()];
    const same = all.filter((each) => each.source === source);
    if (same.length > UNPROVEN_OF_SOURCE_MAX) same[0]?.socket.destroy();
    else if (all.length > UNPROVEN_MAX) all[0]?.socket.destroy();
  }
}
