// Replays a small store as create events.

import { Resync } from "../../manager/mechanisms/passes/resync.ts";
import type { StoreEvent } from "../../manager/persistence/store/events.ts";
import type { ReadTx } from "../../manager/persistence/store/tx.ts";

/** Returns all objects at once, for small views or when blocking does not matter. */
export function allCreateEvents(view: ReadTx): readonly StoreEvent[] {
  return new Resync(view).next(view, Infinity);
}
