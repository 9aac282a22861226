// A connection for hand-written HTTP, used to test attach, exec, and slow or broken clients.

import { type Socket, connect } from "node:net";

export class RawConnection {
  readonly socket: Socket;
  /** Resolves when the server has finished sending. */
  readonly ended: Promise<void>;
  readonly #pieces: Buffer[] = [];

  constructor(to: string | Socket) {
    const socket = typeof to === "string" ? connect({ path: to, allowHalfOpen: true }) : to;
    this.socket = socket;
    socket.on("data", (piece: Buffer) => this.#pieces.push(piece)).on("error", () => undefined);
    this.ended = new Promise((resolve) => {
      socket.once("end", () => socket.destroy()).once("close", () => resolve());
    });
  }

  /** Starts an attach or exec as the docker CLI does. */
  static async upgrade(socketPath: string, target: string, body?: unknown): Promise<RawConnection> {
    const text = body === undefined ? "" : JSON.stringify(body);
    const connection = new RawConnection(socketPath);
    const headers = `Connection: Upgrade\r\nUpgrade: tcp\r\nContent-Length: ${text.length}`;
    connection.socket.write(`${target} HTTP/1.1\r\n${headers}\r\n\r\n${text}`);
    await connection.until(/^HTTP\/1.1 101 UPGRADED\r\n[^]*\r\n\r\n/);
    return connection;
  }

  get text(): string {
    return Buffer.concat(this.#pieces).toString();
  }

  /** Rejects if the connection closes first. */
  async until(form: RegExp): Promise<void> {
    while (!form.test(this.text)) {
      if (this.socket.destroyed) throw new Error(`${String(form)} did not come: ${this.text}`);
      await Promise.race([this.ended, new Promise((resolve) => this.socket.once("data", resolve))]);
    }
  }

  /** Returns everything after the headers. */
  async body(): Promise<Buffer> {
    await this.ended;
    const all = Buffer.concat(this.#pieces);
    return all.subarray(all.indexOf("\r\n\r\n") + 4);
  }
}
