// Timestamps the assignments of tags. One that replaces another manager's is later, even if this clock is behind.

import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { InventoryTag } from "../../../proto/gen/blobs.ts";

const TAGS_MAX = 10_000;

export class TagClock {
  readonly #clock: Clock;
  readonly #observedAtMs = new BoundedMap<string, number>(TAGS_MAX);

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  observe({ createdAtMs, tag, taggedAtMs = createdAtMs }: InventoryTag): void {
    this.#observedAtMs.set(tag, taggedAtMs);
  }

  now(tags: readonly string[]): number {
    return Math.max(this.#clock.now(), ...tags.map((tag) => (this.#observedAtMs.get(tag) ?? 0) + 1));
  }
}
