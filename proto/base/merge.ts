// Merges async streams in arrival order. Each source is read at most one item ahead, so the reader sets the pace.
// Sources can be added during iteration.

/** Can be iterated once. If a source throws, the iteration throws that error. */
export class MergedStream<T> {
  readonly #ready: { readonly source: AsyncIterator<T>; readonly item: T }[] = [];
  readonly #sources = new Set<AsyncIterator<T>>();
  #failure: { readonly error: unknown } | undefined;
  #sealed = false;
  #wake: (() => void) | undefined;

  add(stream: AsyncIterable<T>): void {
    const source = stream[Symbol.asyncIterator]();
    this.#sources.add(source);
    this.#pull(source);
  }

  /** Number of sources that are still open. */
  get size(): number {
    return this.#sources.size;
  }

  /** Declares that no more sources will be added, so the iteration ends with the current ones. */
  seal(): void {
    this.#sealed = true;
    this.#wake?.();
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<T, void, undefined> {
    try {
      for (;;) {
        const next = this.#ready.shift();
        if (next !== undefined) {
          yield next.item;
          this.#pull(next.source);
          continue;
        }
        if (this.#failure !== undefined) throw this.#failure.error;
        if (this.#sealed && this.#sources.size === 0) return;
        await new Promise<void>((resolve) => {
          this.#wake = resolve;
        });
      }
    } finally {
      for (const source of this.#sources) void source.return?.().catch(() => undefined);
      this.#sources.clear();
    }
  }

  #pull(source: AsyncIterator<T>): void {
    if (!this.#sources.has(source)) return;
    source.next().then(
      (next) => {
        if (next.done === true) this.#sources.delete(source);
        else this.#ready.push({ source, item: next.value });
        this.#wake?.();
      },
      (error: unknown) => {
        this.#sources.delete(source);
        this.#failure ??= { error };
        this.#wake?.();
      },
    );
  }
}
