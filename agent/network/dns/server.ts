// One container's DNS server, on a UDP and a TCP socket opened in its network namespace. It handles framing, limits and
// timeouts, and the caller supplies the answers.

import { type Socket as UdpSocket, createSocket } from "node:dgram";
import { type Server, type Socket, createServer } from "node:net";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { framed } from "./forwarder.ts";

const CONNECTIONS_MAX = 32;
const IN_FLIGHT_MAX = 256;
/** The idle timeout of TCP connections. */
const IDLE_MS_MAX = 10_000;
const QUERY_BYTES_MAX = 4_096;
/** How long a closing server waits for the queries that it has already read. */
const DRAIN_MS_MAX = 2_000;

/** Returns the response, or undefined to send none. Never rejects. */
export type AnswerQuery = (query: Buffer, over: { readonly udp: boolean }) => Promise<Buffer | undefined>;

export interface DnsServerOptions {
  /** Bound sockets, which are closed with the server. */
  readonly udpFd: number;
  readonly tcpFd: number;
  readonly answer: AnswerQuery;
  readonly clock: Clock;
  readonly logger: Logger;
}

export class DnsServer {
  readonly #options: DnsServerOptions;
  readonly #udp: UdpSocket = createSocket("udp4");
  readonly #tcp: Server = createServer();
  readonly #connections = new Set<Socket>();
  /** UDP queries in flight. Those over the limit are dropped, and the client retries. */
  #inFlight = 0;
  readonly #isOpen = { udp: true, tcp: true };
  /** Set while draining. Called when a query or a connection ends. */
  #onProgress: (() => void) | undefined;

  constructor(options: DnsServerOptions) {
    this.#options = options;
    const failed = (error: Error): void =>
      options.logger.warn("container DNS server failed", { error: errorText(error) });
    this.#udp.on("error", failed);
    this.#tcp.on("error", failed);
    this.#udp.on("message", (query, from) => void this.#onMessage(query, from));
    this.#tcp.on("connection", (socket) => this.#accept(socket));
    this.#udp.bind({ fd: options.udpFd });
    this.#tcp.listen({ fd: options.tcpFd });
    this.#udp.unref();
    this.#tcp.unref();
  }

  close(): void {
    this.#stopReading("udp");
    this.#stopReading("tcp");
    for (const socket of this.#connections) socket.destroy();
  }

  /** Closes without losing a query, for when another process reads the same sockets. */
  async drain(): Promise<void> {
    const done = Promise.withResolvers<undefined>();
    const cancel = this.#options.clock.after(DRAIN_MS_MAX, () => done.resolve(undefined));
    this.#stopReading("tcp");
    this.#onProgress = () => {
      if (this.#inFlight === 0) this.#stopReading("udp");
      if (this.#inFlight + this.#connections.size === 0) done.resolve(undefined);
    };
    this.#onProgress();
    await done.promise;
    cancel();
    this.close();
  }

  #stopReading(protocol: "udp" | "tcp"): void {
    if (this.#isOpen[protocol]) (protocol === "udp" ? this.#udp : this.#tcp).close();
    this.#isOpen[protocol] = false;
  }

  async #onMessage(query: Buffer, from: { readonly port: number; readonly address: string }): Promise<void> {
    if (this.#inFlight >= IN_FLIGHT_MAX) return;
    this.#inFlight += 1;
    const bytes = await this.#options.answer(query, { udp: true });
    // The container may be gone by now, so errors are ignored. Node.js throws for port 0, which a raw socket can send.
    if (bytes !== undefined && this.#isOpen.udp && from.port !== 0)
      await new Promise((resolve) => this.#udp.send(bytes, from.port, from.address, resolve));
    this.#inFlight -= 1;
    this.#onProgress?.();
  }

  #accept(socket: Socket): void {
    if (this.#connections.size >= CONNECTIONS_MAX) {
      socket.destroy();
      return;
    }
    this.#connections.add(socket);
    let cancel = this.#options.clock.after(IDLE_MS_MAX, () => socket.destroy());
    let received = Buffer.alloc(0);
    let turn = Promise.resolve();
    socket.on("error", () => socket.destroy());
    socket.on("close", () => {
      cancel();
      this.#connections.delete(socket);
      this.#onProgress?.();
    });
    socket.on("data", (bytes: Buffer) => {
      cancel();
      cancel = this.#options.clock.after(IDLE_MS_MAX, () => socket.destroy());
      received = Buffer.concat([received, bytes]);
      if (received.length > QUERY_BYTES_MAX) {
        socket.destroy();
        return;
      }
      while (received.length >= 2 && received.length >= 2 + received.readUInt16BE(0)) {
        const query = received.subarray(2, 2 + received.readUInt16BE(0));
        received = received.subarray(2 + query.length);
        // Answer one query at a time, in order.
        turn = turn.then(async () => {
          const answered = await this.#options.answer(query, { udp: false });
          if (answered === undefined) socket.destroy();
          else if (!socket.destroyed) socket.write(framed(answered));
        });
      }
    });
  }
}
