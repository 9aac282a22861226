// The life of a volume's writable subvolume: it is created empty or from a snapshot, and ends as a snapshot.

import { hasErrno, preconditionError, unlessErrno } from "../../../proto/base/errors.ts";
import { type VolumeRecord, copyOf } from "../record.ts";
import { runTool } from "./commands.ts";
import type { Pool } from "./pool.ts";
import { createSubvolume, dataIn, inspectSubvolume, setReadOnly, snapshotSubvolume } from "./subvolumes.ts";

export async function createLive(pool: Pool, signal: AbortSignal): Promise<void> {
  await pool.withTemporary(async (dir) => {
    await createSubvolume(dir, signal);
    await pool.move({ from: dir, to: pool.live });
  }, signal);
  await pool.sync(signal);
}

export async function deleteLive(pool: Pool, signal: AbortSignal): Promise<void> {
  await pool.unmountData(signal);
  if (await pool.hasLive()) await pool.delete(pool.live);
}

/** Takes a read-only snapshot into the empty directory `to`. */
export async function snapshotLive(pool: Pool, to: string, signal: AbortSignal): Promise<void> {
  const take = (): Promise<string> => runTool(["snapshots", "take", pool.live, to], signal);
  await pool.withReserve(take, signal).catch((error: unknown) => {
    throw explainNested(error, [pool]);
  });
}

/** Adds the fix to the error of a snapshot that found nested subvolumes in one of the pools. */
export function explainNested(error: unknown, pools: readonly Pool[]): unknown {
  if (!hasErrno(error, "ENOTEMPTY")) return error;
  const commands = pools.map(({ live }) => `"btrfs subvolume list -o ${dataIn(live)}"`).join(" and ");
  return preconditionError(
    `the volume contains btrfs subvolumes, whose files a snapshot would leave out: replace them with directories (see ${commands})`,
  );
}

export function isUnchangedSince(pool: Pool, snapshotDir: string, signal: AbortSignal): Promise<boolean> {
  return areUnchanged([[pool, snapshotDir]], signal);
}

/** Whether each snapshot has every write to its pool's live subvolume that was complete before the call. */
export async function areUnchanged(
  snapshots: readonly (readonly [pool: Pool, snapshotDir: string])[],
  signal: AbortSignal,
): Promise<boolean> {
  const steps = snapshots.flatMap(([{ live }, dir]) => ["check", live, dir]);
  return (
    steps.length === 0 || (await runTool(["snapshots", ...steps], signal).catch(unlessErrno("ESTALE"))) !== undefined
  );
}

/** Turns the live subvolume, if there is one, into a kept snapshot. It takes no extra space. */
export async function keepLive(
  pool: Pool,
  info: { readonly epoch: number; readonly createdAtMs: number },
  signal: AbortSignal,
): Promise<void> {
  await pool.unmountData(signal);
  if (!(await pool.hasLive())) return;
  await pool.sync(signal);
  await pool.withReserve(() => setReadOnly(pool.live, true, signal), signal);
  const { uuid } = await inspectSubvolume(pool.live, signal);
  await pool.editing.run(() => pool.add(pool.live, { ...info, kind: "kept", uuid }), signal);
  await pool.sync(signal);
}

/**
 * Gives a copy that is about to become active a writable subvolume: its own if it has one, or else a snapshot of its
 * newest data. The snapshot stays, so that sending back to the old home is incremental.
 */
export async function promote(pool: Pool, record: VolumeRecord, signal: AbortSignal): Promise<void> {
  const { epoch, state } = copyOf(record);
  if (state !== "replica" && (await pool.hasLive())) {
    // A crash may have interrupted `keepLive`.
    if (state === "retired") await pool.withReserve(() => setReadOnly(pool.live, false, signal), signal);
    return;
  }
  const snapshots = await pool.snapshots();
  const own = snapshots.findLast((each) => state === "retired" && each.kind === "kept" && each.epoch === epoch);
  const source = own ?? snapshots.findLast((each) => each.kind === "received" && each.epoch >= epoch);
  if (source === undefined)
    throw preconditionError(
      `this node has no complete copy of volume ${record.name}: choose another node, or restore a backup`,
    );
  // A replica has one only after an interrupted promotion, and may have received newer data since.
  await deleteLive(pool, signal);
  await pool.withTemporary(async (dir) => {
    await pool.withReserve(() => snapshotSubvolume({ from: source.dir, to: dir, isReadOnly: false }, signal), signal);
    await pool.move({ from: dir, to: pool.live });
  }, signal);
  await pool.sync(signal);
}
