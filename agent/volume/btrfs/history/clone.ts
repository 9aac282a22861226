// Gives a reader its own copy of a snapshot, so that thinning may delete the original at any time.

import { notFound } from "../../../../proto/base/errors.ts";
import type { SnapshotRef } from "../../../../proto/gen/volume-jobs.ts";
import { snapshotLive } from "../live.ts";
import type { Pool } from "../pool.ts";
import { setReadOnly, snapshotSubvolume } from "../subvolumes.ts";
import { listHistory } from "./entries.ts";

interface Clone extends SnapshotRef {
  /** An empty directory in the pool, such as one from `withTemporary`. */
  readonly to: string;
  readonly isReadOnly: boolean;
}

/** Throws NotFound. */
export async function cloneSnapshot(pool: Pool, clone: Clone, signal: AbortSignal): Promise<void> {
  const { id, isOfReplica = false, isReadOnly, to, volume } = clone;
  if (id === "" && !isOfReplica) {
    await snapshotLive(pool, to, signal);
    if (!isReadOnly) await setReadOnly(to, false, signal);
    return;
  }
  await pool.editing.run(async () => {
    const entry = isOfReplica
      ? (await pool.snapshots()).findLast(({ kind }) => kind === "received")
      : (await listHistory(pool)).find((each) => each.id === id);
    if (entry === undefined)
      throw notFound(`volume ${volume} no longer has snapshot ${id}: see "tsswarm volume snapshots ${volume}"`);
    await pool.withReserve(() => snapshotSubvolume({ from: entry.dir, to, isReadOnly }, signal), signal);
  }, signal);
}
