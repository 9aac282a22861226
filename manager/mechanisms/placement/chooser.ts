// The interface that every placement strategy implements, and its input. choose.ts selects the strategy.

import type { UnixMs } from "../../../proto/base/clock.ts";
import type { Filter, PlacementRequest } from "./filters.ts";
import type { LoadBook } from "./load-book.ts";
import type { NodeLoad } from "./node-load.ts";

export interface Chooser {
  /** Nodes examined so far. */
  readonly looks: number;
  /**
   * Returns the node for the next task, or undefined if none is left. Returns the same node until `taken` is called.
   */
  next(): NodeLoad | undefined;
  /** Signals that a task was counted on the node that `next` returned. */
  taken(): void;
}

/** The input of every chooser. */
export interface ChooserInput {
  readonly book: LoadBook;
  readonly request: PlacementRequest;
  readonly filters: readonly Filter[];
  readonly now: UnixMs;
}
