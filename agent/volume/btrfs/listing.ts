// Lists a volume's snapshots for users, and moves the kept ones to the trash on request.

import { notFound, preconditionError } from "../../../proto/base/errors.ts";
import type { VolumeSnapshot } from "../../../proto/gen/local.ts";
import { kindOf } from "../backends.ts";
import { copyOf } from "../record.ts";
import type { Disposal } from "../trash/entry.ts";
import { trashSnapshot } from "../trash/replaced.ts";
import type { LockedVolume, StoredVolume } from "../types.ts";
import { addToHistory } from "./history/entries.ts";
import { spaceOf } from "./image.ts";
import type { SizedVolumes } from "./sized-volumes.ts";
import { idOf } from "./snapshots.ts";
import { dataIn } from "./subvolumes.ts";

export function listVolumeSnapshots(
  sized: SizedVolumes,
  name: string,
  signal: AbortSignal,
): Promise<readonly VolumeSnapshot[]> {
  const list = async (): Promise<readonly VolumeSnapshot[]> => {
    const snapshots = await (await sized.pool(find(sized, name), signal)).snapshots();
    return snapshots
      .filter(({ kind }) => kind !== "pending")
      .map((each) => {
        const { createdAtMs, dir, kind } = each;
        return { id: idOf(each), kind, createdAtMs, path: dataIn(dir) };
      });
  };
  return sized.deps.copies.locked(name, list, signal);
}

export function removeVolumeSnapshot(
  sized: SizedVolumes,
  { id, name, remover }: Pick<Disposal, "remover"> & { readonly name: string; readonly id: string },
  signal: AbortSignal,
): Promise<void> {
  const remove = async ({ save }: LockedVolume): Promise<void> => {
    const volume = find(sized, name);
    const pool = await sized.pool(volume, signal);
    const snapshots = await pool.snapshots();
    const snapshot = snapshots.find((each) => idOf(each) === id);
    if (snapshot === undefined)
      throw notFound(`volume ${name} has no snapshot ${JSON.stringify(id.slice(0, 80))} on this node`);
    if (snapshot.kind !== "kept")
      throw preconditionError(
        `snapshot ${id} of volume ${name} is used for replication, and is deleted when it is no longer needed`,
      );
    if (sized.deps.isMember?.() === true) {
      const replaced = { id, sizeBytes: (await spaceOf(pool.dir)).usedBytes };
      await trashSnapshot(sized, { volume, remover, snapshot: replaced });
      const info = { id, kind: "replaced", createdAtMs: snapshot.createdAtMs } as const;
      await pool.editing.run(() => addToHistory(pool, snapshot.dir, info), signal);
    } else await pool.delete(snapshot.dir);
    await pool.sync(signal);
    const copy = copyOf(volume.record);
    const hasOwnData = snapshots.some((each) => each.kind === "kept" && each !== snapshot) || (await pool.hasLive());
    if (copy.diverged === true && !hasOwnData) await save({ ...volume.record, copy: { ...copy, diverged: false } });
  };
  return sized.deps.copies.locked(name, remove, signal);
}

function find(sized: SizedVolumes, name: string): StoredVolume {
  const volume = sized.deps.copies.find(name);
  if (kindOf(volume.record) === "sized") return volume;
  throw preconditionError(`volume ${name} has no snapshots: only volumes with the option size do`);
}
