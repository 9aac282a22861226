// The times at which a pass must revisit its objects. A binary heap keeps a run's cost independent of how many objects
// are waiting, which during a drain is every task that moves.

import type { UnixMs } from "../../../proto/base/clock.ts";

interface Entry {
  readonly key: string;
  readonly at: UnixMs;
  /** Its position in the heap. */
  index: number;
}

export class WakeTimes {
  readonly #byKey = new Map<string, Entry>();
  readonly #heap: Entry[] = [];

  get(key: string): UnixMs | undefined {
    return this.#byKey.get(key)?.at;
  }

  /** Replaces any time that the key already has. */
  set(key: string, at: UnixMs): void {
    this.delete(key);
    const entry = { key, at, index: this.#heap.length };
    this.#byKey.set(key, entry);
    this.#heap.push(entry);
    this.#siftUp(entry);
  }

  delete(key: string): void {
    const entry = this.#byKey.get(key);
    const last = this.#heap.at(-1);
    if (entry === undefined || last === undefined) return;
    this.#byKey.delete(key);
    this.#swap(entry, last);
    this.#heap.pop();
    if (last === entry) return;
    this.#siftUp(last);
    this.#siftDown(last);
  }

  /** Moves the keys that are due into `dirty`, earliest first. */
  moveDue(now: UnixMs, dirty: Set<string>): void {
    for (let first = this.#heap[0]; first !== undefined && first.at <= now; first = this.#heap[0]) {
      this.delete(first.key);
      dirty.add(first.key);
    }
  }

  /** Returns the earliest time, or null if no key is waiting. */
  next(): UnixMs | null {
    return this.#heap[0]?.at ?? null;
  }

  #siftUp(entry: Entry): void {
    while (entry.index > 0) {
      const parent = this.#heap[(entry.index - 1) >> 1];
      if (parent === undefined || parent.at <= entry.at) return;
      this.#swap(entry, parent);
    }
  }

  #siftDown(entry: Entry): void {
    for (;;) {
      const left = this.#heap[2 * entry.index + 1];
      const right = this.#heap[2 * entry.index + 2];
      const child = left !== undefined && right !== undefined && right.at < left.at ? right : left;
      if (child === undefined || entry.at <= child.at) return;
      this.#swap(entry, child);
    }
  }

  #swap(a: Entry, b: Entry): void {
    [a.index, b.index] = [b.index, a.index];
    this.#heap[a.index] = a;
    this.#heap[b.index] = b;
  }
}
