// Buffers a build's events for its client. When the buffer is full, steps wait for the reader, or their output is
// dropped if there is none. Step start and end events are always kept, because the Dockerfile limits their number.

import type { BuildEvent } from "../../../../agent/index.ts";
import { abortable } from "../../../../proto/base/abort.ts";
import type { Clock } from "../../../../proto/base/clock.ts";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { Notifier } from "../../../../proto/base/notifier.ts";

const BUFFER_BYTES_MAX = 512 * 1024;
const EVENT_BYTES = 256;

export type TimedEvent = BuildEvent & { readonly atMs: number };

export class Progress {
  readonly #clock: Clock;
  readonly #changed = new Notifier();
  #buffer: TimedEvent[] = [];
  #bufferBytes = 0;
  #room: PromiseWithResolvers<void> = Promise.withResolvers();
  #hasReader = false;
  #hasEnded = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** The returned promise resolves when the buffer has room or the signal aborts. */
  report(event: BuildEvent, signal: AbortSignal): Promise<void> | undefined {
    const isFull = this.#bufferBytes > BUFFER_BYTES_MAX;
    const canWait = this.#hasReader && !signal.aborted;
    if (isFull && ((event.kind === "log" && !canWait) || (event.kind === "status" && !event.isDone))) return undefined;
    this.#buffer.push({ ...event, atMs: this.#clock.now() });
    this.#bufferBytes += EVENT_BYTES + (event.kind === "log" ? event.bytes.length : 0);
    this.#changed.raise();
    return isFull && canWait ? abortable(this.#room.promise, signal).catch(() => undefined) : undefined;
  }

  end(): void {
    this.#hasEnded = true;
    this.#changed.raise();
  }

  async *read(signal: AbortSignal): AsyncGenerator<TimedEvent> {
    if (this.#hasReader) throw preconditionError("another call is already reading this build's progress");
    this.#hasReader = true;
    try {
      while (this.#buffer.length > 0 || !this.#hasEnded) {
        if (this.#buffer.length === 0) await this.#changed.wait(signal);
        yield* this.#take();
      }
    } finally {
      this.#hasReader = false;
      this.#take();
    }
  }

  #take(): TimedEvent[] {
    const events = this.#buffer;
    this.#buffer = [];
    this.#bufferBytes = 0;
    this.#room.resolve();
    this.#room = Promise.withResolvers();
    return events;
  }
}
