// A connection on which a test writes HTTP by hand: for attach and exec, and for clients that are slow or broken.

import { type Socket, connect } from "node:net";

export class RawConnection {
  readonly socket: Socket;
  /** Settles when the server has no more to say. */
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

  /** As the docker command begins an attach or an exec. */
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

  /** Rejects when the connection ends before. */
  async until(form: RegExp): Promise<void> {
    while (!form.test(this.text)) {
      if (this.socket.destroyed) throw new Error(`${String(form)} did not come: ${this.text}`);
      await Promise.race([this.ended, new Promise((resolve) => this.socket.once("data", resolve))]);
    }
  }

  /** All that follows the header. */
  async body(): Promise<Buffer> {
    await this.ended;
    const all = Buffer.concat(this.#pieces);
    return all.subarray(all.indexOf("\r\n\r\n") + 4);
  }
}
