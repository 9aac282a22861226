// Merges progress lines from concurrent work for one reader. Only the latest version of an unread line is retained,
// which limits memory without blocking the work.

import { Notifier } from "../../../proto/base/notifier.ts";
import { ImageProgress } from "../../../proto/gen/local.ts";

export class ProgressFeed {
  /** Keyed by layer and status, in order of first appearance. */
  readonly #unread = new Map<string, ImageProgress>();
  readonly #notice = new Notifier();

  /** `layer` is a digest, or "" for a line about the image. */
  report(line: {
    readonly layer?: string;
    readonly status: string;
    readonly doneBytes?: number;
    readonly totalBytes?: number;
  }): void {
    const layer = (line.layer ?? "").replace("sha256:", "").slice(0, 12);
    this.#unread.set(`${layer} ${line.status}`, ImageProgress.create({ ...line, layer }));
    this.#notice.raise();
  }

  /**
   * Yields lines until `work` settles, then throws its error, if any. If the reader stops early, calls `stop` and waits
   * for the work.
   */
  async *until(work: Promise<void>, stop: () => void): AsyncGenerator<ImageProgress> {
    const state = { isDone: false };
    const settled = work.then(
      () => undefined,
      () => undefined,
    );
    void settled.then(() => {
      state.isDone = true;
      this.#notice.raise();
    });
    try {
      for (;;) {
        await this.#notice.wait(NEVER);
        const lines = [...this.#unread.values()];
        this.#unread.clear();
        yield* lines;
        if (state.isDone && this.#unread.size === 0) break;
      }
      await work;
    } finally {
      stop();
      await settled;
    }
  }
}

const NEVER: AbortSignal = new AbortController().signal;
