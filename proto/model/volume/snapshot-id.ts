// Derives the IDs of the snapshots that the leader requests, because a pass has no source of random bytes.

import { sha256Hex } from "../../base/sha256.ts";

/** Matches `SNAPSHOT_ID` in time.ts. */
export function snapshotIdOf(objectId: string): string {
  return sha256Hex(objectId).slice(0, 12);
}
