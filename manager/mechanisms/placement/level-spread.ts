// Spread without preferences, avoiding a full scan per task. It walks the nodes in order of total tasks and takes those
// with the fewest tasks of this service. Filters run only on likely candidates, and a rejected node is never revisited,
// because placing more identical tasks cannot free any room.

import type { ChooserInput, Chooser } from "./chooser.ts";
import { acceptsAll } from "./filters.ts";
import type { NodeLoad } from "./node-load.ts";

/** After this many rejected nodes, it pays to cache the eligible ones for later placements. */
const NARROW_AFTER = 16;

export class LevelSpread implements Chooser {
  readonly #choice: ChooserInput;
  #looks = 0;
  #rejections = 0;
  #walk: Iterator<NodeLoad>;
  /** Nodes not rejected in this walk, which the next walk covers. */
  #left = new Set<NodeLoad>();
  /**
   * The service's task count on the nodes currently being chosen.
   * Invariant: no accepted node of this rank has fewer.
   */
  #level = 0;
  /** The lowest task count above the level seen on an accepted node. */
  #nextLevel = Number.POSITIVE_INFINITY;
  /** Nodes of a higher rank (`rankOf`) are skipped until no others are left. */
  #rank = 0;
  #nextRank = Number.POSITIVE_INFINITY;
  #current: NodeLoad | undefined;

  constructor(choice: ChooserInput) {
    this.#choice = choice;
    this.#walk = choice.book.byTasks(choice.filters);
  }

  get looks(): number {
    return this.#looks;
  }

  next(): NodeLoad | undefined {
    this.#current ??= this.#find();
    return this.#current;
  }

  taken(): void {
    const tasks = this.#current?.tasksOf(this.#choice.request.task.serviceId) ?? 0;
    // A walk over the remainder of an earlier walk will not visit this node again.
    if (tasks > this.#level) this.#nextLevel = Math.min(this.#nextLevel, tasks);
    this.#current = undefined;
  }

  #find(): NodeLoad | undefined {
    for (;;) {
      for (let step = this.#walk.next(); step.done !== true; step = this.#walk.next())
        if (this.#isNext(step.value)) return step.value;
      if (!this.#again()) return undefined;
    }
  }

  /** The level only rises, to the count of an accepted node or of one that just received a task. */
  #isNext(load: NodeLoad): boolean {
    const { book, request, filters, now } = this.#choice;
    const { serviceId } = request.task;
    this.#looks += 1;
    const tasks = load.tasksOf(serviceId);
    if (tasks !== this.#level && tasks >= this.#nextLevel) {
      this.#left.add(load);
      return false;
    }
    const rank = rankOf(load, load.isFaulty(serviceId, now));
    if (rank !== this.#rank) {
      if (rank > this.#rank) this.#nextRank = Math.min(this.#nextRank, rank);
      return false;
    }
    if (!acceptsAll(filters, load)) {
      this.#rejections += 1;
      if (this.#rejections === NARROW_AFTER) book.narrow(filters);
      this.#left.delete(load);
      return false;
    }
    this.#left.add(load);
    if (tasks === this.#level) return true;
    if (tasks > this.#level) this.#nextLevel = tasks;
    return false;
  }

  #again(): boolean {
    if (this.#nextLevel !== Number.POSITIVE_INFINITY) {
      this.#level = this.#nextLevel;
      this.#walk = [...this.#left].sort((a, b) => a.tasks - b.tasks).values();
    } else if (this.#nextRank !== Number.POSITIVE_INFINITY) {
      this.#rank = this.#nextRank;
      this.#nextRank = Number.POSITIVE_INFINITY;
      this.#level = 0;
      this.#walk = this.#choice.book.byTasks(this.#choice.filters);
    } else return false;
    this.#nextLevel = Number.POSITIVE_INFINITY;
    this.#left = new Set();
    return true;
  }
}

/** Nodes where the service keeps failing come late, and nodes whose disk is nearly full come last. */
function rankOf({ node }: NodeLoad, isFaulty: boolean): number {
  return (node.description.diskNearlyFull ? 2 : 0) + (isFaulty ? 1 : 0);
}
