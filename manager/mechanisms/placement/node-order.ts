// Keeps nodes ordered by their number of desired tasks, fewest first, at a cost per change that does not depend on the
// number of nodes. Among equals, the node that has had that count longest comes first.

import { assert } from "../../../proto/base/assert.ts";
import type { NodeLoad } from "./node-load.ts";

export class NodeOrder {
  readonly #buckets = new Map<number, Set<NodeLoad>>();
  /** The keys of the buckets, lowest first. */
  readonly #counts: number[] = [];
  readonly #countOf = new Map<NodeLoad, number>();

  add(load: NodeLoad): void {
    this.#countOf.set(load, load.tasks);
    let bucket = this.#buckets.get(load.tasks);
    if (bucket === undefined) {
      this.#buckets.set(load.tasks, (bucket = new Set()));
      this.#counts.splice(this.#firstAbove(load.tasks), 0, load.tasks);
    }
    bucket.add(load);
  }

  remove(load: NodeLoad): void {
    const count = this.#countOf.get(load);
    if (count === undefined) return;
    this.#countOf.delete(load);
    const bucket = this.#buckets.get(count);
    assert(bucket?.delete(load) === true, "a node is in the bucket of its count");
    if (bucket.size > 0) return;
    this.#buckets.delete(count);
    this.#counts.splice(this.#firstAbove(count) - 1, 1);
  }

  /** Call this after the node's task count changed. A node that was not added is ignored. */
  moved(load: NodeLoad): void {
    const count = this.#countOf.get(load);
    if (count === undefined || count === load.tasks) return;
    this.remove(load);
    this.add(load);
  }

  /**
   * Yields nodes with the fewest tasks first. A node that moves up during the walk is visited again, and one that moves
   * down may be missed.
   */
  *walk(): Generator<NodeLoad> {
    for (
      let count: number | undefined = this.#counts[0];
      count !== undefined;
      count = this.#counts[this.#firstAbove(count)]
    )
      yield* this.#buckets.get(count) ?? [];
  }

  #firstAbove(count: number): number {
    let low = 0;
    let high = this.#counts.length;
    while (low < high) {
      const middle = (low + high) >> 1;
      if ((this.#counts[middle] ?? 0) <= count) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}
