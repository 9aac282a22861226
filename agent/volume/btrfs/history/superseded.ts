// A home that missed a failover goes on taking snapshots until it learns of it. Their times belong to the new home's
// data, so a restore to such a time would bring back the wrong data. The copy's own last state becomes a kept snapshot.

import { type VolumeRecord, copyOf } from "../../record.ts";
import type { Pool } from "../pool.ts";
import { listHistory } from "./entries.ts";

/** Does nothing unless the copy was retired with writes of its own. */
export async function dropAfterFailover(pool: Pool, record: VolumeRecord, signal: AbortSignal): Promise<void> {
  const { diverged = false, newerEpoch, state } = copyOf(record);
  if (state !== "retired" || !diverged || newerEpoch === undefined) return;
  // An epoch is at least the second in which it began.
  const sinceMs = (newerEpoch + 1) * 1_000;
  // Then the leader's clock was far behind, and the epoch does not say which snapshots came later.
  if (sinceMs <= record.createdAtMs) return;
  await pool.editing.run(async () => {
    for (const { createdAtMs, dir, kind } of await listHistory(pool))
      if (kind === "timed" && createdAtMs >= sinceMs) await pool.delete(dir);
  }, signal);
}
