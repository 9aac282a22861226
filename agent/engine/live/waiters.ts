// Callers that are waiting for a container's exit or removal.

import { abortable } from "../../../proto/base/abort.ts";
import type { WaitResult } from "../types.ts";

export class Waiters {
  readonly #waiting = new Set<(result: WaitResult) => void>();

  /** Resolves at the next `notify`. */
  wait(signal: AbortSignal): Promise<WaitResult> {
    const { promise, resolve } = Promise.withResolvers<WaitResult>();
    this.#waiting.add(resolve);
    return abortable(promise, signal).finally(() => this.#waiting.delete(resolve));
  }

  notify({ error, exitCode }: WaitResult): void {
    for (const resolve of this.#waiting) resolve({ error, exitCode });
  }
}
