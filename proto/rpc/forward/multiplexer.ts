// Carries many TCP connections on one brokered stream, so that they count once toward the limits on streams and
// requests, and share one stream's part of the bandwidth. The client and the node each have a multiplexer.

import { errorData } from "../../base/errors.ts";
import { Notifier } from "../../base/notifier.ts";
import type { ConnectionFrame, StreamFrame } from "../../gen/streams.ts";
import { Connection, type Send, type Side } from "./connection.ts";

/** For one command, and for one user on one node. */
export const CONNECTIONS_MAX = 512;

export class Multiplexer {
  readonly #side: Side;
  readonly #connections = new Map<number, Connection>();
  /** Senders wait until their frame is taken, so this holds a few frames per connection, and they take turns. */
  readonly #outbox: { readonly value: ConnectionFrame; readonly onTaken: () => void }[] = [];
  readonly #queued = new Notifier();
  readonly #closed = new AbortController();

  constructor(side: Side) {
    this.#side = side;
  }

  get size(): number {
    return this.#connections.size;
  }

  get signal(): AbortSignal {
    return this.#closed.signal;
  }

  /** Keeps a connection for as long as `use` runs. If that fails, the other end is reset. */
  async run(id: number, use: (connection: Connection) => Promise<void>): Promise<void> {
    this.signal.throwIfAborted();
    const send: Send = (event) =>
      new Promise((resolve) => {
        if (this.signal.aborted) resolve();
        else this.#outbox.push({ value: { id, event }, onTaken: resolve });
        this.#queued.raise();
      });
    const connection = new Connection(this.#side, send);
    this.#connections.set(id, connection);
    try {
      await use(connection);
    } catch (error) {
      connection.abort(error);
      await send({ $case: "reset", value: errorData(error) });
      throw error;
    } finally {
      this.#connections.delete(id);
    }
  }

  /** Frames that were in flight when their connection was reset are dropped. */
  async receive({ event, id }: ConnectionFrame): Promise<void> {
    await this.#connections.get(id)?.receive(event);
  }

  /** Yields the frames to send, and ends by throwing the error given to `close`. */
  async *output(): AsyncGenerator<StreamFrame> {
    for (;;) {
      const next = this.#outbox.shift();
      next?.onTaken();
      if (next === undefined) await this.#queued.wait(this.signal);
      else yield { frame: { $case: "connection", value: next.value } };
    }
  }

  /** Resets all connections. */
  close(error: unknown): void {
    this.#closed.abort(error);
    for (const connection of this.#connections.values()) connection.abort(error);
    for (const { onTaken } of this.#outbox.splice(0)) onTaken();
  }
}
