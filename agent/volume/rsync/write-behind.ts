// Flushes received data while a copy is still running, so that the disk and the network work at the same time and the
// flush at the end is short.

const FLUSH_BYTES = 128 * 1024 ** 2;

export class WriteBehind {
  readonly #flush: () => Promise<void>;
  #flushedBytes = 0;
  #running: Promise<void> | undefined;
  #failure: { readonly error: unknown } | undefined;

  constructor(flush: () => Promise<void>) {
    this.#flush = flush;
  }

  /** Takes the number of bytes received so far. At most one flush runs at a time. */
  received(bytes: number): void {
    if (this.#running !== undefined || bytes - this.#flushedBytes < FLUSH_BYTES) return;
    this.#flushedBytes = bytes;
    this.#running = this.#flush().then(
      () => void (this.#running = undefined),
      (error: unknown) => void (this.#failure = { error }),
    );
  }

  /** Resolves when no flush is running. Never rejects. */
  async settled(): Promise<void> {
    await this.#running;
  }

  /** Flushes the rest. Throws the error of an earlier flush too, because the kernel reports a write error only once. */
  async finish(): Promise<void> {
    await this.#running;
    if (this.#failure !== undefined) throw this.#failure.error;
    await this.#flush();
  }
}
