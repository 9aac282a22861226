// Chooses nodes for a group of equivalent tasks. Spread picks the node with the fewest tasks of the service, then the
// fewest overall. Binpack picks the fullest node that has room. Preferences group the nodes first (preference-tree.ts),
// and nodes where the service keeps failing come last. The caller must count each task on its node before requesting
// the next.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { GenericResource } from "../../../proto/gen/specs.ts";
import { Placement_Strategy } from "../../../proto/gen/specs.ts";
import { PreferenceTree } from "./preference-tree.ts";
import type { ChooserInput, Chooser } from "./chooser.ts";
import { type Filter, type PlacementRequest, acceptsAll, explainNoSuitableNode, filtersFor } from "./filters.ts";
import { LevelSpread } from "./level-spread.ts";
import type { LoadBook } from "./load-book.ts";
import type { NodeLoad } from "./node-load.ts";

export function chooserFor(choice: ChooserInput): Chooser {
  const { book, request, filters } = choice;
  const { isPlanned = false, placement, reservedOn, task } = request;
  if (task.slot === 0) return new OwnNode(book.get(task.nodeId), filters);
  if (reservedOn !== undefined) return new OwnNode(book.get(reservedOn), filters);
  const last = request.staysOn === undefined ? undefined : new OwnNode(book.get(request.staysOn), filters);
  if (last?.next() !== undefined) return last;
  const isPlain = placement.preferences.length === 0 && placement.strategy === Placement_Strategy.SPREAD;
  return isPlain && !isPlanned ? new LevelSpread(choice) : new PreferenceTree(choice);
}

/** Applies the task's strategy and preferences to nodes that are known to fit. */
export function chooseAmong(loads: readonly NodeLoad[], choice: Omit<ChooserInput, "filters">): NodeLoad | undefined {
  const fit = new Set(loads);
  const filters = [{ accepts: (load: NodeLoad) => fit.has(load), reason: () => "", refusals: () => [] }];
  return chooserFor({ ...choice, filters }).next();
}

/** Offers only the node that the task belongs to. */
class OwnNode implements Chooser {
  readonly looks = 1;
  readonly #load: NodeLoad | undefined;
  readonly #filters: readonly Filter[];

  constructor(load: NodeLoad | undefined, filters: readonly Filter[]) {
    this.#load = load;
    this.#filters = filters;
  }

  next(): NodeLoad | undefined {
    return this.#load !== undefined && acceptsAll(this.#filters, this.#load) ? this.#load : undefined;
  }

  taken(): void {
    // Nothing to do: the filters read the updated load.
  }
}

/** Returns the task's candidate nodes, which its "no suitable node" message counts. */
export function candidateNodes(book: LoadBook, { task }: PlacementRequest): Iterable<NodeLoad> {
  if (task.slot !== 0) return book.all();
  const own = book.get(task.nodeId);
  return own === undefined ? [] : [own];
}

export type PlacementResult =
  | { readonly kind: "node"; readonly nodeId: string; readonly generic: readonly GenericResource[] }
  | { readonly kind: "none"; readonly reason: string };

/**
 * Returns where the task would be placed now, without changing anything. An assigned task is treated as if it had left
 * its node, and may get the same node again.
 */
export function choosePlacement(book: LoadBook, request: PlacementRequest, now: UnixMs): PlacementResult {
  const { task } = request;
  return book.without(task, (): PlacementResult => {
    const filters = filtersFor(request);
    const load = chooserFor({ book, request, filters, now }).next();
    if (load === undefined)
      return { kind: "none", reason: explainNoSuitableNode(filters, candidateNodes(book, request)) };
    return { kind: "node", nodeId: load.node.id, generic: load.chooseGeneric(task) };
  });
}
