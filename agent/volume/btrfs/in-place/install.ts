// Installs a restore that was staged in the volume's own file system. Nothing is copied: the live subvolume becomes a
// "replaced" snapshot, and a clone of the staged one takes its place.

import { mkdir } from "node:fs/promises";
import { basename, join } from "node:path";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { dropOutdatedList, packList, unpackList } from "../../carried-list.ts";
import { isSpare } from "../../copy-rules.ts";
import { type CopyState, copyOf } from "../../record.ts";
import { trashSnapshot } from "../../trash/replaced.ts";
import type { InPlaceInstall } from "../../types.ts";
import { addToHistory } from "../history/entries.ts";
import { newSnapshotId } from "../history/take.ts";
import { snapshotLive } from "../live.ts";
import type { Pool } from "../pool.ts";
import type { SizedVolumes } from "../sized-volumes.ts";
import { hasSubvolume, snapshotSubvolume } from "../subvolumes.ts";
import { NEXT, settleNext } from "./next.ts";
import { STAGED, borrowSomeRoom, noteRoom, roomAfterReplacing } from "./room.ts";

/** The volume is locked and idle. Opening it afterwards completes the change. */
export async function installInPlace(sized: SizedVolumes, install: InPlaceInstall, signal: AbortSignal): Promise<void> {
  const { copy, save, staged, volume } = install;
  const { record } = volume;
  const pool = await sized.pool(volume, signal);
  const from = join(pool.root, STAGED, basename(staged.path));
  if (!(await hasSubvolume(from)))
    throw preconditionError(`volume ${record.name} was removed or replaced meanwhile: run the restore again`);
  await settleNext(pool, record, signal);
  if (isSpare(record)) await pool.interrupt("the copy is being restored");
  if (copyOf(record).state === "retired") await sized.retire(volume, signal);
  await pool.unmountData(signal);
  await prepareNext(pool, { from, copy }, signal);
  await pool.sync(signal);
  const list = await packList(staged);
  if (list !== undefined) await unpackList(list, volume);
  // The current copy has all that a spare one had, except for its kept snapshots, which stay.
  if (!isSpare(record) && (await pool.hasLive())) await keepReplaced(sized, { ...install, pool }, signal);
  const restored = { ...record, labels: staged.record.labels, copy };
  await save(restored);
  await dropOutdatedList(volume, restored);
}

function prepareNext(
  pool: Pool,
  { copy, from }: { readonly from: string; readonly copy: CopyState },
  signal: AbortSignal,
): Promise<void> {
  return pool.withTemporary(async (to) => {
    await pool.withReserve(() => snapshotSubvolume({ from, to, isReadOnly: false }, signal), signal);
    await pool.withReserve(() => mkdir(join(pool.root, NEXT), { recursive: true, mode: 0o700 }), signal);
    await pool.move({ from: to, to: join(pool.root, NEXT, String(copy.epoch)) });
  }, signal);
}

function keepReplaced(
  sized: SizedVolumes,
  { pool, remover, volume }: InPlaceInstall & { readonly pool: Pool },
  signal: AbortSignal,
): Promise<void> {
  const { clock, random, trash } = sized.deps;
  return pool.withTemporary(async (dir) => {
    await snapshotLive(pool, dir, signal);
    const bytes = await roomAfterReplacing(pool);
    await noteRoom(pool, { dir, bytes }, signal);
    const snapshot = { id: newSnapshotId({ random }), sizeBytes: Math.min(bytes, pool.capacityBytes) };
    const entry = await trashSnapshot(sized, { volume, snapshot, remover });
    try {
      await addToHistory(pool, dir, { id: snapshot.id, kind: "replaced", createdAtMs: clock.now() });
      await borrowSomeRoom(pool, signal);
      await pool.sync(signal);
    } catch (error) {
      await trash.purge(entry.id, new AbortController().signal);
      throw error;
    }
  }, signal);
}
