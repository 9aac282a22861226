// Round-robin counters for one container's DNS answers. Each question has its own counter, because a process that wants
// one address queries both families, and other names in between. Pure except for the random starting values.

import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Random } from "../../../proto/base/random.ts";

/** How many questions are tracked. The least recently used is evicted. */
const QUESTIONS_MAX = 1_000;
const FIRST_MAX = 1_000_000;

export class AnswerRotation {
  readonly #random: Random;
  /** Least recently used first. */
  readonly #counts = new BoundedMap<string, number>(QUESTIONS_MAX);

  constructor(random: Random) {
    this.#random = random;
  }

  /** Returns the next count. It starts at a random value, so that containers do not all pick the same task first. */
  next({ name, type }: { readonly name: string; readonly type: string }): number {
    const key = `${type} ${name.toLowerCase()}`;
    const count = this.#counts.get(key) ?? this.#random.int(0, FIRST_MAX);
    this.#counts.set(key, count + 1);
    return count;
  }
}
