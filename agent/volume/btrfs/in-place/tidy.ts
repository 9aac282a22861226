// Deletes what restores have left in a volume's file system once nothing names it, and returns the room to the host.

import { join } from "node:path";
import { namesIn } from "../../../../proto/base/optional-files.ts";
import { isSpare } from "../../copy-rules.ts";
import type { VolumeRecord } from "../../record.ts";
import { listHistory } from "../history/entries.ts";
import { freed } from "../history/thin.ts";
import type { Pool } from "../pool.ts";
import { returnRoom } from "../receiver.ts";
import { type SizedVolumes, optionsOf } from "../sized-volumes.ts";
import { STAGED, borrowSomeRoom } from "./room.ts";

/** Does nothing unless this node has such a volume with a size. */
export async function tidyVolume(sized: SizedVolumes, name: string, signal: AbortSignal): Promise<void> {
  const volume = await sized.deps.copies.locked(name, (locked) => Promise.resolve(locked.volume), signal);
  const pool = volume && sized.attached(volume);
  if (volume !== undefined && pool !== undefined) await tidyPool(sized, { pool, record: volume.record }, signal);
}

export function tidyPool(
  { deps }: SizedVolumes,
  { pool, record }: { readonly pool: Pool; readonly record: VolumeRecord },
  parent: AbortSignal,
): Promise<void> {
  const { copies, staging, trash } = deps;
  // A growth saves the record before it begins.
  const hasSameSize = (): boolean => record.growth === undefined && copies.find(record.name).record === record;
  const deleteUnnamed = async (): Promise<number> => {
    const dirs = (await listHistory(pool))
      .filter(({ id, kind }) => kind === "replaced" && !trash.list().some(({ snapshot }) => snapshot?.id === id))
      .map(({ dir }) => dir);
    for (const id of await namesIn(join(pool.root, STAGED)))
      if (!(await staging.has(id))) dirs.push(join(pool.root, STAGED, id));
    for (const dir of dirs) await pool.delete(dir);
    return dirs.length;
  };
  return pool.useAttached(async (signal) => {
    if ((await pool.editing.run(deleteUnnamed, signal)) > 0) await freed(deps, pool, signal);
    await borrowSomeRoom(pool, signal);
    // A replica returns its room after each transfer, and must not lose it in the middle of one.
    if (!isSpare(record)) await returnRoom(pool, optionsOf(record).capacityBytes, signal, hasSameSize);
  }, parent);
}
