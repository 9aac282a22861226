// A UDP socket for probes between nodes, opened in the namespace under test. It sends probes and waits for replies, or
// replies to probes and records their senders.

import { type Socket, createSocket } from "node:dgram";
import type { Clock } from "../../../proto/base/clock.ts";
import { errnoOf } from "../../../proto/base/errors.ts";
import { bytesMin, decodeProbe, encodeProbe } from "./probe-packet.ts";

export interface ProbeSocketOptions {
  /** A bound socket, which is closed with this object. */
  readonly fd: number;
  /** Determines the socket's address family. */
  readonly address: string;
  readonly token: Uint8Array;
  /** This node's number in probe packets. */
  readonly number: number;
  readonly clock: Clock;
}

export type ProbeReply =
  | { readonly kind: "answered"; readonly ms: number }
  | { readonly kind: "silent" }
  /** The kernel failed to send it. */
  | { readonly kind: "refused"; readonly code: string };

export interface ProbeRequest {
  readonly address: string;
  readonly port: number;
  /** The packet size, including headers. */
  readonly bytes: number;
  readonly timeoutMs: number;
}

export class ProbeSocket {
  readonly #options: ProbeSocketOptions;
  readonly #socket: Socket;
  readonly #received = new Set<number>();
  /** Keyed by sequence number. */
  readonly #waiting = new Map<number, (answer: ProbeReply) => void>();
  #sequence = 0;

  constructor(options: ProbeSocketOptions) {
    this.#options = options;
    this.#socket = createSocket(options.address.includes(":") ? "udp6" : "udp4");
    // Ignore ICMP errors. The probe's timeout reports the failure.
    this.#socket.on("error", () => undefined);
    this.#socket.on("message", (content, from) => this.#onMessage(content, from));
    this.#socket.bind({ fd: options.fd });
  }

  /** The numbers of the nodes whose probes arrived. */
  get received(): ReadonlySet<number> {
    return this.#received;
  }

  async send(question: ProbeRequest): Promise<ProbeReply> {
    const { address, bytes, port, timeoutMs } = question;
    const { clock, number, token } = this.#options;
    const sequence = (this.#sequence += 1);
    const content = encodeProbe({ kind: "question", number, sequence }, { token, address, bytes });
    const startedMs = clock.monotonicMs();
    const answer = await new Promise<ProbeReply>((resolve) => {
      const cancel = clock.after(timeoutMs, () => resolve({ kind: "silent" }));
      this.#waiting.set(sequence, (found) => {
        cancel();
        resolve(found.kind === "answered" ? { ...found, ms: clock.monotonicMs() - startedMs } : found);
      });
      this.#socket.send(content, port, address, (error) => {
        if (error !== null) this.#waiting.get(sequence)?.({ kind: "refused", code: codeOf(error) });
      });
    });
    this.#waiting.delete(sequence);
    return answer;
  }

  close(): void {
    this.#socket.close();
    for (const settle of this.#waiting.values()) settle({ kind: "silent" });
  }

  /** Replies are always small, because the other node tests the reverse path itself. */
  #onMessage(content: Buffer, from: { readonly port: number; readonly address: string }): void {
    const { number, token } = this.#options;
    const packet = decodeProbe(content, token);
    if (packet === undefined) return;
    if (packet.kind === "answer") {
      this.#waiting.get(packet.sequence)?.({ kind: "answered", ms: 0 });
      return;
    }
    this.#received.add(packet.number);
    const { address, port } = from;
    const answer = encodeProbe(
      { kind: "answer", number, sequence: packet.sequence },
      { token, address, bytes: bytesMin(address) },
    );
    this.#socket.send(answer, port, address, () => undefined);
  }
}

function codeOf(error: Error): string {
  return errnoOf(error) ?? error.message;
}
