// Gives a group's replicas a history in which the snapshots of one set share an ID, so that the group can be restored to
// an earlier time after a failover. An unchanged volume is in many sets, so the history gets clones.

import { addToHistory, listHistory } from "../history/entries.ts";
import { GAP_MS_MIN } from "../history/received.ts";
import { newSnapshotId } from "../history/take.ts";
import type { Pool, PoolDeps } from "../pool.ts";
import { setReadOnly, snapshotSubvolume } from "../subvolumes.ts";

/** For each pool, the UUID of the received snapshot that its history ends with. */
const lastKept = new WeakMap<Pool, string>();

/** Adds the replicas' current set, at most once a minute and only if it has changed. They must not receive meanwhile. */
export async function keepSet(deps: PoolDeps, pools: readonly Pool[], signal: AbortSignal): Promise<void> {
  const members = [];
  for (const pool of pools) {
    const newest = (await pool.snapshots()).findLast(({ kind }) => kind === "received");
    const keptAtMs = (await listHistory(pool)).findLast(({ kind }) => kind === "timed")?.createdAtMs ?? -Infinity;
    if (newest === undefined) return;
    members.push({ pool, newest, keptAtMs });
  }
  const info = { id: newSnapshotId(deps), kind: "timed", createdAtMs: deps.clock.now() } as const;
  if (members.every(({ newest, pool }) => lastKept.get(pool) === newest.uuid)) return;
  if (members.every(({ keptAtMs }) => info.createdAtMs < keptAtMs + GAP_MS_MIN)) return;
  for (const { newest, pool } of members)
    await pool.withTemporary(async (to) => {
      // A read-only clone would inherit the received UUID, and `btrfs receive` might take it for its parent.
      await snapshotSubvolume({ from: newest.dir, to, isReadOnly: false }, signal);
      await setReadOnly(to, true, signal);
      await addToHistory(pool, to, info);
    }, signal);
  for (const { newest, pool } of members) lastKept.set(pool, newest.uuid);
}
