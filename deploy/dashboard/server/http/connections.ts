// Tracks TCP connections, and limits those that have not signed in. At a limit the oldest is closed, so that idle
// connections cannot lock users out.

import type { Socket } from "node:net";

export const ANONYMOUS_LIMITS = { perAddress: 128, total: 512 } as const;

/** It is the same for a TLS socket and the TCP socket below it. */
const keyOf = (socket: Socket): string => [socket.remoteAddress, socket.remotePort, socket.localAddress].join(" ");

export class Connections {
  readonly #all = new Set<Socket>();
  readonly #anonymous = new Map<string, Socket>();

  add(socket: Socket): void {
    const key = keyOf(socket);
    const prefix = `${socket.remoteAddress ?? ""} `;
    const keys = [...this.#anonymous.keys()];
    const own = keys.filter((each) => each.startsWith(prefix));
    const oldest = own.at(-ANONYMOUS_LIMITS.perAddress) ?? keys.at(-ANONYMOUS_LIMITS.total);
    if (oldest !== undefined) {
      this.#anonymous.get(oldest)?.destroy();
      this.#anonymous.delete(oldest);
    }
    this.#all.add(socket);
    this.#anonymous.set(key, socket);
    socket.once("close", () => {
      this.#all.delete(socket);
      if (this.#anonymous.get(key) === socket) this.#anonymous.delete(key);
    });
  }

  signedIn(socket: Socket): void {
    this.#anonymous.delete(keyOf(socket));
  }

  close(): void {
    for (const socket of this.#all) socket.destroy();
  }
}
