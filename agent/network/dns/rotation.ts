// Round-robin counters for one container's DNS answers. Each question has its own counter, because a process that wants
// one address queries both families, and other names in between. Pure except for the random starting values.

import type { Random } from "../../../proto/base/random.ts";

/** How many questions are tracked. The least recently used is evicted. */
const QUESTIONS_MAX = 1_000;
const FIRST_MAX = 1_000_000;

export class AnswerRotation {
  readonly #random: Random;
  /** Least recently used first. */
  readonly #counts = new Map<string, number>();

  constructor(random: Random) {
    this.#random = random;
  }

  /** Returns the next count. It starts at a random value, so that containers do not all pick the same task first. */
  next({ name, type }: { readonly name: string; readonly type: string }): number {
    const key = `${type} ${name.toLowerCase()}`;
    const count = this.#counts.get(key) ?? this.#random.int(0, FIRST_MAX);
    this.#counts.delete(key);
    this.#counts.set(key, count + 1);
    for (const oldest of this.#counts.keys()) {
      if (this.#counts.size <= QUESTIONS_MAX) break;
      this.#counts.delete(oldest);
    }
    return count;
  }
}
