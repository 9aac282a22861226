// Coarse timers for many keys: keys that are due at about the same time share a bucket and wake together.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { earlier } from "../passes/pass.ts";

/** Maximum keys taken at once, which is as many as one run processes. */
const TAKEN_MAX = 500;

export class TimerBuckets {
  /** Keyed by due time. */
  readonly #slots = new Map<UnixMs, Set<string>>();

  /** The key becomes due at `at` or up to `grainMs` later, never earlier. */
  add(key: string, due: { readonly at: UnixMs; readonly grainMs: number }): void {
    const time = Math.ceil(due.at / due.grainMs) * due.grainMs;
    const keys = this.#slots.get(time);
    if (keys === undefined) this.#slots.set(time, new Set([key]));
    else keys.add(key);
  }

  /** Removes and returns up to `most` due keys. The rest remain due. */
  take(now: UnixMs, most: number = TAKEN_MAX): readonly string[] {
    const due: string[] = [];
    for (const [time, keys] of this.#slots) {
      if (time > now) continue;
      for (const key of keys) {
        if (due.length >= most) return due;
        due.push(key);
        keys.delete(key);
      }
      this.#slots.delete(time);
    }
    return due;
  }

  /** Returns the earliest due time, which may be in the past, or null if there are no keys. */
  next(): UnixMs | null {
    return earlier([...this.#slots.keys()]);
  }
}
