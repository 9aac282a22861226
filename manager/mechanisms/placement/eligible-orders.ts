// Keeps all nodes ordered by task count, and caches that order for the available nodes that meet a set of constraints.
// Drained, down and excluded nodes tend to have the fewest tasks, so every placement would otherwise examine them
// first.

import { BoundedMap } from "../../../proto/base/bounded-map.ts";
import { eligibilityOf } from "./eligibility.ts";
import type { Filter } from "./filters.ts";
import type { NodeLoad } from "./node-load.ts";
import { NodeOrder } from "./node-order.ts";

/** Every change of a node's task count updates each subset. The oldest is discarded beyond this number. */
const SUBSETS_MAX = 16;

interface Subset {
  readonly includes: (load: NodeLoad) => boolean;
  /** Invariant: the nodes are in the same relative order as among all nodes. */
  readonly order: NodeOrder;
}

export class EligibleOrders {
  readonly #all = new NodeOrder();
  readonly #subsets = new BoundedMap<string, Subset>(SUBSETS_MAX);

  add(load: NodeLoad): void {
    this.#all.add(load);
    for (const { includes, order } of this.#subsets.values()) if (includes(load)) order.add(load);
  }

  remove(load: NodeLoad): void {
    this.#all.remove(load);
    for (const { order } of this.#subsets.values()) order.remove(load);
  }

  /** Call this after the node's task count changed. */
  moved(load: NodeLoad): void {
    this.#all.moved(load);
    for (const { order } of this.#subsets.values()) order.moved(load);
  }

  /** Like NodeOrder.walk, but may omit nodes that the filters reject. */
  walk(filters: readonly Filter[]): Generator<NodeLoad> {
    const subset = this.#subsets.get(eligibilityOf(filters).key);
    return (subset?.order ?? this.#all).walk();
  }

  /** Caches the subset for later walks with equivalent filters. */
  narrow(filters: readonly Filter[]): void {
    const { includes, key } = eligibilityOf(filters);
    if (this.#subsets.has(key)) return;
    const order = new NodeOrder();
    for (const load of this.#all.walk()) if (includes(load)) order.add(load);
    this.#subsets.set(key, { includes, order });
  }
}
