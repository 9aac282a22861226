// Caches a node ranking for each combination of strategy, preferences and constraints, and updates it on its next use.

import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import type { Placement } from "../../../proto/gen/specs.ts";
import { eligibilityOf } from "./eligibility.ts";
import type { Filter } from "./filters.ts";
import type { NodeLoad } from "./node-load.ts";
import { NodeRanking } from "./node-ranking.ts";

/** The least recently used ranking is discarded beyond this number. */
const RANKINGS_MAX = 32;
/** A ranking is discarded when this many nodes have changed, because sorting all of them is then about as fast. */
const CHANGED_MAX = 1_000;

interface Entry {
  readonly ranking: NodeRanking;
  /** Node IDs. */
  readonly changed: Set<string>;
}

export class RankingCache {
  readonly #loads: ReadonlyMap<string, NodeLoad>;
  readonly #entries = new BoundedMap<string, Entry>(RANKINGS_MAX);
  #nodesSorted = 0;

  constructor(loads: ReadonlyMap<string, NodeLoad>) {
    this.#loads = loads;
  }

  get nodesSorted(): number {
    return this.#nodesSorted;
  }

  /** Call this when a node is added, changed or removed, or its load changes. */
  changed(nodeId: string): void {
    for (const [key, { changed }] of Array.from(this.#entries))
      if (changed.add(nodeId).size > CHANGED_MAX) this.#entries.delete(key);
  }

  get(placement: Placement, filters: readonly Filter[]): NodeRanking {
    const eligibility = eligibilityOf(filters);
    const key = JSON.stringify([placement.strategy, placement.preferences, eligibility.key]);
    const entry = this.#entries.get(key);
    const ranking = (entry && this.#updated(entry)) ?? new NodeRanking(placement, eligibility, this.#loads.values());
    this.#nodesSorted += ranking === entry?.ranking ? entry.changed.size : this.#loads.size;
    this.#entries.set(key, { ranking, changed: new Set() });
    return ranking;
  }

  /** Returns undefined if a node has joined, left or changed its groups. */
  #updated({ changed, ranking }: Entry): NodeRanking | undefined {
    for (const nodeId of changed) {
      const load = this.#loads.get(nodeId);
      if (load === undefined || !ranking.covers(load)) return undefined;
      ranking.update(load);
    }
    return ranking;
  }
}
