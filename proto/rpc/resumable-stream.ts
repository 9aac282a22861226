// One end of a stream that outlives its connections. Frames arrive once and in order: each is retained until the other
// end has consumed it, and is sent again on the next connection.

import { SwarmError, invalid } from "../base/errors.ts";
import { Notifier } from "../base/notifier.ts";
import { Queue } from "../base/queue.ts";
import type { StreamFrame } from "../gen/streams.ts";

/** Limit on unconsumed frames in each direction. The receiver has room for all, so it never stops reading. */
const WINDOW_FRAMES = 64;

export class ResumableStream {
  readonly #retained: StreamFrame[] = [];
  /** The position of the first retained frame. */
  #acknowledged = 0;
  #urgent: StreamFrame | undefined;
  readonly #room = new Notifier();
  readonly #connections = new Set<Notifier>();
  readonly #inbox = new Queue<StreamFrame>(WINDOW_FRAMES);
  #received = 0;
  #consumed = 0;

  /** Waits while the window is full. Supports one caller at a time. */
  async put(frame: StreamFrame, signal: AbortSignal): Promise<void> {
    while (this.#retained.length >= WINDOW_FRAMES) await this.#room.wait(signal);
    this.#retained.push(frame);
    this.#wake();
  }

  /** A signal overtakes input that the process does not read. It is lost if its connection breaks. */
  sendSignal(name: string): void {
    this.#urgent = { frame: { $case: "signal", value: name } };
    this.#wake();
  }

  /** Yields the other end's frames, across connections, until `end`. */
  async *read(): AsyncGenerator<StreamFrame, void, undefined> {
    for await (const frame of this.#inbox) {
      yield frame;
      this.#consumed += 1;
      this.#wake();
    }
  }

  end(): void {
    this.#inbox.end();
  }

  /** Yields what to send on a new connection, until the signal aborts. */
  async *outgoing(signal: AbortSignal): AsyncGenerator<StreamFrame, void, undefined> {
    const changed = new Notifier();
    this.#connections.add(changed);
    let [position, reported] = [-1, 0];
    try {
      while (!signal.aborted) {
        const [urgent, next] = [this.#urgent, this.#retained[position - this.#acknowledged]];
        if (position < this.#acknowledged) {
          position = this.#acknowledged;
          yield { frame: { $case: "position", value: position } };
        } else if (urgent !== undefined) {
          this.#urgent = undefined;
          yield urgent;
        } else if (reported < this.#consumed) {
          reported = this.#consumed;
          yield { frame: { $case: "consumed", value: reported } };
        } else if (next !== undefined) {
          position += 1;
          yield next;
        } else await changed.wait(signal).catch(() => undefined);
      }
    } finally {
      this.#connections.delete(changed);
    }
  }

  /** Takes in a connection's frames, and passes them on. Throws OutOfSequence if either end has lost its state. */
  async *incoming(
    frames: AsyncIterable<StreamFrame>,
    signal: AbortSignal,
  ): AsyncGenerator<StreamFrame, void, undefined> {
    let position = 0;
    for await (const message of frames) {
      const { frame } = message;
      if (frame?.$case === "position") {
        if (frame.value > this.#received) throw streamLost();
        position = frame.value;
      } else if (frame?.$case === "consumed") this.#acknowledge(frame.value);
      else if (frame?.$case !== "signal" && frame?.$case !== "error") {
        position += 1;
        if (position <= this.#received) continue;
        if (position - this.#consumed > WINDOW_FRAMES) throw invalid("the stream has too many unconsumed frames");
        signal.throwIfAborted();
        this.#received = position;
        await this.#inbox.put(message, signal);
      }
      yield message;
    }
  }

  #acknowledge(count: number): void {
    if (count > this.#acknowledged + this.#retained.length) throw streamLost();
    this.#acknowledged += this.#retained.splice(0, count - this.#acknowledged).length;
    this.#room.raise();
  }

  #wake(): void {
    for (const changed of this.#connections) changed.raise();
  }
}

export function streamLost(): SwarmError {
  return new SwarmError("OutOfSequence", "the node no longer has the command's input and output");
}
