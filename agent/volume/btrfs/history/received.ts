// Gives a replica a history at no cost, from the snapshots that it has received. It lasts through a failover.

import { stat } from "node:fs/promises";
import type { Pool } from "../pool.ts";
import { type Snapshot, idOf } from "../snapshots.ts";
import { addToHistory, listHistory } from "./entries.ts";
import { SNAPSHOT_EVERY_MS } from "./retention.ts";

/** Transfers at the same interval vary a little, and none of those must be skipped. */
export const GAP_MS_MIN: number = 0.9 * SNAPSHOT_EVERY_MS;

/** Moves a superseded snapshot into the history, or else deletes it. Call it while holding `pool.editing`. */
export async function keepOrDelete(pool: Pool, snapshot: Snapshot): Promise<void> {
  const { dir, kind } = snapshot;
  // The home took it after the request, and before its subvolume appeared here. A restore must not include later writes.
  const createdAtMs = Math.max(snapshot.createdAtMs, Math.ceil((await stat(dir)).mtimeMs));
  const lastAtMs = (await listHistory(pool)).findLast((each) => each.kind === "timed")?.createdAtMs ?? -Infinity;
  if (kind !== "received" || createdAtMs < lastAtMs + GAP_MS_MIN) await pool.delete(dir);
  else await addToHistory(pool, dir, { id: idOf(snapshot), kind: "timed", createdAtMs });
}
