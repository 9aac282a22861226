// Installs a restore that was staged in the volume's own file system. Nothing is copied: the live subvolume becomes a
// "replaced" snapshot, and a clone of the staged one takes its place.

import { mkdir } from "node:fs/promises";
import { basename, join } from "node:path";
import { preconditionError } from "../../../../proto/base/errors.ts";
import { dropOutdatedList, packList, unpackList } from "../../carried-list.ts";
import { isSpare } from "../../copy-rules.ts";
import { type CopyState, type VolumeRecord, copyOf } from "../../record.ts";
import { trashSnapshot } from "../../trash/replaced.ts";
import type { InPlaceInstall } from "../../types.ts";
import { addToHistory } from "../history/entries.ts";
import { newSnapshotId } from "../history/take.ts";
import { snapshotLive } from "../live.ts";
import type { Pool } from "../pool.ts";
import type { SizedPools } from "../types.ts";
import { hasSubvolume, snapshotSubvolume } from "../subvolumes.ts";
import { NEXT, settleNext } from "./next.ts";
import { STAGED, borrowSomeRoom, noteRoom, roomAfterReplacing } from "./room.ts";

/** The volume is locked and idle. Opening it afterwards completes the change. */
export async function installInPlace(sized: SizedPools, install: InPlaceInstall, signal: AbortSignal): Promise<void> {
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
  const old = await newestData(pool, record);
  if (old !== undefined) await keepReplaced(sized, { ...install, pool, old }, signal);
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

interface OldData {
  readonly dir: string;
  /** Until when it was the volume's data, unless it still is. */
  readonly untilMs?: number;
}

/** A spare copy is restored when the home is lost, so its data may be the newest that is left. */
async function newestData(pool: Pool, record: VolumeRecord): Promise<OldData | undefined> {
  const { newerEpoch = 0 } = copyOf(record);
  if (await pool.hasLive()) return { dir: pool.live, ...(isSpare(record) && { untilMs: newerEpoch * 1_000 }) };
  const received = (await pool.snapshots()).findLast(({ kind }) => kind === "received");
  return received && { dir: received.dir, untilMs: received.createdAtMs };
}

function keepReplaced(
  sized: SizedPools,
  { old, pool, remover, volume }: InPlaceInstall & { readonly pool: Pool; readonly old: OldData },
  signal: AbortSignal,
): Promise<void> {
  const { clock, random, trash } = sized.deps;
  return pool.withTemporary(async (dir) => {
    if (old.dir === pool.live) await snapshotLive(pool, dir, signal);
    else await pool.withReserve(() => snapshotSubvolume({ from: old.dir, to: dir, isReadOnly: true }, signal), signal);
    const bytes = await roomAfterReplacing(pool);
    await noteRoom(pool, { dir, bytes }, signal);
    const snapshot = { id: newSnapshotId({ random }), sizeBytes: Math.min(bytes, pool.capacityBytes) };
    const entry = await trashSnapshot(sized, { volume, snapshot, remover });
    try {
      await addToHistory(pool, dir, { id: snapshot.id, kind: "replaced", createdAtMs: old.untilMs ?? clock.now() });
      await borrowSomeRoom(pool, signal);
      await pool.sync(signal);
    } catch (error) {
      await trash.purge(entry.id, new AbortController().signal);
      throw error;
    }
  }, signal);
}
