// One end of a forwarded TCP connection. Each direction has a window, so a slow reader stalls only its own connection.

import type { Socket } from "node:net";
import { abortable } from "../../base/abort.ts";
import { inChunks } from "../../base/bytes.ts";
import { type ErrorCode, SwarmError, invalid } from "../../base/errors.ts";
import { Notifier } from "../../base/notifier.ts";
import { Queue } from "../../base/queue.ts";
import type { ConnectionFrame } from "../../gen/streams.ts";
import { FRAME_BYTES_MAX } from "../stream-frames.ts";

export type Side = "client" | "node";
/** Resolves when the stream has taken the event, or has ended. */
export type Send = (event: ConnectionFrame["event"]) => Promise<void>;

/** What each side buffers for a connection, plus at most one frame. Both sides rely on these values. */
const WINDOW_BYTES = { client: 1_048_576, node: 131_072 } as const;
/** Counted for each frame, because tiny ones take far more memory than their data. */
const OVERHEAD_BYTES = 512;

export class Connection {
  readonly send: Send;
  readonly #broken = new AbortController();
  readonly #connected = new Notifier();
  readonly #consumed = new Notifier();
  readonly #done = new Notifier();
  /** Limited by the window. */
  readonly #inbox = new Queue<Uint8Array>(Infinity);
  #receivableBytes: number;
  #sendableBytes: number;

  constructor(side: Side, send: Send) {
    this.send = send;
    this.#receivableBytes = WINDOW_BYTES[side];
    this.#sendableBytes = WINDOW_BYTES[side === "node" ? "client" : "node"];
  }

  get signal(): AbortSignal {
    return this.#broken.signal;
  }

  abort(error: unknown): void {
    this.#broken.abort(error);
    this.#inbox.end({ error });
  }

  /** Never waits for the socket. */
  async receive(event: ConnectionFrame["event"]): Promise<void> {
    if (this.signal.aborted) return;
    switch (event?.$case) {
      case "connected":
        this.#connected.raise();
        return;
      case "data":
        if (this.#receivableBytes <= 0) throw invalid("a forwarded connection exceeded its window");
        this.#receivableBytes -= event.value.length + OVERHEAD_BYTES;
        // A view would retain the whole buffer that the frame arrived in.
        await this.#inbox.put(new Uint8Array(event.value), this.signal);
        return;
      case "consumed":
        this.#sendableBytes += event.value;
        this.#consumed.raise();
        return;
      case "end":
        this.#inbox.end();
        return;
      case "done":
        this.#done.raise();
        return;
      case "reset":
        this.abort(new SwarmError(event.value.code as ErrorCode, event.value.message));
        return;
      case "connect":
      case undefined:
        throw invalid("unexpected frame on a forwarded connection");
    }
  }

  /** Rejects with the node's error. */
  async connect(port: number): Promise<void> {
    await this.send({ $case: "connect", value: port });
    await this.#connected.wait(this.signal);
  }

  /** Resolves when both ends have passed everything on. A failure resets the socket, which must allow half-close. */
  async carry(socket: Socket): Promise<void> {
    socket.on("error", (error) => this.abort(error));
    try {
      await abortable(Promise.all([this.#read(socket), this.#write(socket)]), this.signal);
      await this.send({ $case: "done", value: true });
      await this.#done.wait(this.signal);
    } catch (error) {
      resetSocket(socket);
      throw error;
    }
  }

  async #read(socket: Socket): Promise<void> {
    for await (const piece of socket.iterator({ destroyOnReturn: false })) {
      for (const value of inChunks(piece as Buffer, FRAME_BYTES_MAX)) {
        while (this.#sendableBytes <= 0) await this.#consumed.wait(this.signal);
        this.#sendableBytes -= value.length + OVERHEAD_BYTES;
        await this.send({ $case: "data", value });
      }
    }
    await this.send({ $case: "end", value: {} });
  }

  async #write(socket: Socket): Promise<void> {
    let bytes = 0;
    for await (const data of this.#inbox) {
      await new Promise((resolve) => socket.write(data, resolve));
      bytes += data.length + OVERHEAD_BYTES;
      if (bytes < FRAME_BYTES_MAX) continue;
      this.#receivableBytes += bytes;
      await this.send({ $case: "consumed", value: bytes });
      bytes = 0;
    }
    await new Promise<void>((resolve) => socket.end(resolve));
  }
}

/** Closes a connection so that its peer sees an error, and not the end of the data. */
export function resetSocket(socket: Socket): void {
  // Node cannot reset a socket while it is sending its FIN.
  const isEnding = socket.writableEnded && socket.writableLength === 0 && !socket.writableFinished;
  if (socket.destroyed || isEnding) socket.destroy();
  else socket.resetAndDestroy();
}
