// Saves a replica's record after a transfer. Each save is a sync here and a write to the cluster's store, so rounds that
// follow each other closely share one.

import { isDeepStrictEqual } from "node:util";
import { errorText } from "../../../proto/base/errors.ts";
import { type VolumeRecord, copyOf } from "../record.ts";
import type { LockedVolume, StoredVolume } from "../types.ts";
import type { SizedDeps } from "./types.ts";

interface Saving {
  readonly volume: StoredVolume;
  /** Returns the copy if it is still the transfer's target. */
  readonly check: (locked: LockedVolume) => StoredVolume;
  readonly change: Partial<VolumeRecord>;
  /** Until the next round. */
  readonly intervalMs: number;
  readonly jobSignal: AbortSignal;
}

/** How far the saved time may lag while rounds succeed. */
const LAG_MS_MAX = 10_000;
/** A round that is this late may never come, and a failover reports its loss from the saved time. */
const LATE_MS = 2_000;

/** The change that awaits its save, by the record that it applies to. Any other save replaces that record. */
const unsaved = new WeakMap<VolumeRecord, VolumeRecord>();

/** Returns the new record. If only its time is new, it may be saved a little later. */
export function saveReplica(deps: SizedDeps, saving: Saving, signal: AbortSignal): Promise<VolumeRecord> {
  const { change, check, intervalMs, volume } = saving;
  const save = async (locked: LockedVolume): Promise<VolumeRecord> => {
    const { record } = check(locked);
    const next = { ...record, ...change };
    const { replicatedAtMs = NaN } = copyOf(record);
    const lagMs = (copyOf(next).replicatedAtMs ?? NaN) - replicatedAtMs;
    const isSame = isDeepStrictEqual({ ...next, copy: { ...next.copy, replicatedAtMs } }, record);
    if (!(isSame && lagMs >= 0 && lagMs + intervalMs < LAG_MS_MAX)) return (await locked.save(next)).record;
    unsaved.set(record, next);
    void saveUnlessReplaced(deps, { ...saving, record, next });
    return next;
  };
  return deps.copies.locked(volume.record.name, save, signal);
}

async function saveUnlessReplaced(
  { clock, copies, logger }: SizedDeps,
  { intervalMs, jobSignal, next, record }: Saving & Readonly<Record<"next" | "record", VolumeRecord>>,
): Promise<void> {
  const save = async (locked: LockedVolume): Promise<void> => {
    if (locked.volume?.record === record && unsaved.get(record) === next) await locked.save(next);
  };
  try {
    await clock.sleep(intervalMs + LATE_MS, jobSignal);
    await copies.locked(record.name, save, jobSignal);
  } catch (error) {
    if (!jobSignal.aborted)
      logger.warn("failed to save a replica's record", { volume: record.name, error: errorText(error) });
  }
}
