// Sums per-layer progress lines into the overall progress of a pull.

import { sum } from "../../../proto/base/arrays.ts";
import type { ImageProgress } from "../../../proto/gen/local.ts";

export interface ByteProgress {
  readonly done: number;
  readonly total: number;
}

export class PullProgress {
  /** The download progress of each layer. */
  readonly #layers = new Map<string, ByteProgress>();

  /** Applies a progress line and returns the new totals. */
  add({ doneBytes, layer, status, totalBytes }: ImageProgress): ByteProgress {
    const before = this.#layers.get(layer);
    if (layer !== "" && status === "Downloading") this.#layers.set(layer, { done: doneBytes, total: totalBytes });
    // The download is complete. Later lines count unpacked bytes instead.
    else if (before !== undefined) this.#layers.set(layer, { ...before, done: before.total });
    const all = [...this.#layers.values()];
    return { done: sum(all.map(({ done }) => done)), total: sum(all.map(({ total }) => total)) };
  }
}
