// Converts a saved state to a canonical form that is independent of write order: one string per object, sorted.

import { StoreChange } from "../../proto/gen/control.ts";
import { decodeStored } from "../../proto/model/stored-changes.ts";

export function canonicalState(saved: Uint8Array): readonly string[] {
  return decodeStored(saved)
    .changes.map((change) => Buffer.from(StoreChange.encode(change).finish()).toString("latin1"))
    .sort();
}
