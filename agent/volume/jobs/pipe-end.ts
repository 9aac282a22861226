// One end of a pipe between two nodes: a byte stream on one side, and frames on the other. Both directions have
// backpressure, so a copy needs the same memory whatever its size.

import { Duplex } from "node:stream";
import { collectChunks } from "../../../native/index.ts";
import { inChunks } from "../../../proto/base/bytes.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import type { PipeFrame } from "../../../proto/rpc/volume-pipe.ts";

/** Below 128 KiB, from where malloc maps fresh pages for every copy of a frame. */
const FRAME_BYTES = 98_304;
/** A write of this size is part of a bulk copy, so more will follow. */
const BULK_BYTES = 16_384;
/** How long bulk data waits for its frame to fill. rsync writes 32 KiB at a time, and most of the cost is per frame. */
const LINGER_MS = 5;

export class PipeEnd {
  /** A chunk must not be modified after it has been written. */
  readonly stream: Duplex;
  readonly #clock: Clock;
  readonly #written = new Notifier();
  readonly #readable = new Notifier();
  readonly #unsent: Uint8Array[] = [];
  #unsentBytes = 0;
  /** Releases the writer, which waits while a whole frame is unsent. */
  #resume: (() => void) | undefined;
  #hasEnded = false;
  #isDiscarding = false;

  constructor(clock: Clock) {
    this.#clock = clock;
    this.stream = new Duplex({
      highWaterMark: FRAME_BYTES,
      read: () => this.#readable.raise(),
      write: (chunk: Buffer, _encoding, done) => {
        if (!this.#isDiscarding) {
          for (const part of inChunks(chunk, FRAME_BYTES)) this.#unsent.push(part);
          const wasEmpty = this.#unsentBytes === 0;
          this.#unsentBytes += chunk.length;
          if (wasEmpty || this.#unsentBytes >= FRAME_BYTES) this.#written.raise();
        }
        if (this.#unsentBytes < FRAME_BYTES) done();
        else this.#resume = done;
      },
      final: (done) => {
        this.#hasEnded = true;
        this.#written.raise();
        done();
      },
    });
    // The stream can fail before or after its user listens, who then finds the error in `errored`.
    this.stream.on("error", () => undefined);
    this.stream.on("close", () => {
      this.#written.raise();
      this.#readable.raise();
    });
  }

  /** Whether the stream was ended, so that `frames` yields everything that was written. */
  get isComplete(): boolean {
    return this.#hasEnded;
  }

  /** Yields what is written, until the stream has been ended or destroyed. Never yields an empty frame. */
  async *frames(signal: AbortSignal): AsyncGenerator<PipeFrame, void, undefined> {
    for (;;) {
      while (this.#unsentBytes === 0) {
        if (this.#hasEnded || this.stream.destroyed) return;
        await this.#written.wait(signal);
      }
      await this.#fillFrame(signal);
      let [count, bytes] = [0, 0];
      for (; count < this.#unsent.length && bytes < FRAME_BYTES; count += 1) bytes += this.#unsent[count]?.length ?? 0;
      const chunks = this.#unsent.splice(0, count);
      this.#sent(bytes);
      collectChunks(bytes);
      if (bytes > 0) yield { chunks };
    }
  }

  /** Passes the other end's frames to the reader, and then the end of the stream. */
  async receive(frames: AsyncIterator<PipeFrame>, signal: AbortSignal): Promise<void> {
    for (let next = await frames.next(); next.done !== true; next = await frames.next()) {
      for (const chunk of next.value.chunks) {
        collectChunks(chunk.length);
        if (!this.stream.destroyed && !this.stream.push(chunk)) await this.#readable.wait(signal);
      }
    }
    this.stream.push(null);
  }

  /** Drops further writes, because the other end has finished without reading them. */
  discard(): void {
    this.#isDiscarding = true;
    this.#unsent.length = 0;
    this.#sent(this.#unsentBytes);
  }

  /** Small messages wait only for those of the same turn of the event loop, because the peer may be waiting for them. */
  async #fillFrame(signal: AbortSignal): Promise<void> {
    let isDue = false;
    const isReady = (): boolean => isDue || this.#hasEnded || this.#unsentBytes >= FRAME_BYTES;
    const cancel = this.#clock.after(this.#unsentBytes < BULK_BYTES ? 0 : LINGER_MS, () => {
      isDue = true;
      this.#written.raise();
    });
    try {
      while (!isReady()) await this.#written.wait(signal);
    } finally {
      cancel();
    }
  }

  #sent(bytes: number): void {
    this.#unsentBytes -= bytes;
    const resume = this.#resume;
    if (this.#unsentBytes >= FRAME_BYTES || resume === undefined) return;
    this.#resume = undefined;
    resume();
  }
}
