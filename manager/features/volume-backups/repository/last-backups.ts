// Keeps a backup that is gone, damaged or in the trash from being shown, tested or suggested as a volume's last one.

import { equalValues } from "../../../../proto/base/equal.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import type { NormalizedBackupState } from "../../../../proto/model/volume/objects.ts";
import type { StoredBackup } from "../../../../proto/model/volume/repository.ts";
import { parseSeriesTag } from "../../../mechanisms/volumes/backups/series.ts";
import { repositoryOf } from "../../../mechanisms/volumes/backups/find-destination.ts";
import { type Housekeeping, destinationOf } from "./turns.ts";
import { withoutTrashed } from "../../../mechanisms/trash/backups.ts";
import type { WriteTx } from "../../../persistence/store/tx.ts";

/** For after a check. A schedule whose last backup is lost has failed, until its next backup. */
export async function correctLastBackups(work: Housekeeping): Promise<void> {
  const { destinationId, repositories, signal, store } = work;
  // The states are read before the listing, and one that has changed since is left alone, because the listing may lack
  // a backup that succeeds in between.
  const states = store.view().backupStates.all();
  const { backups } = await repositories.list(repositoryOf(destinationOf(work)), undefined, signal);
  const byVolume = Map.groupBy(backups, ({ volume }) => volume);
  for (const before of states.filter((state) => state.destinationId === destinationId))
    await store.update((tx) =>
      correctLastBackup(tx, before, { all: byVolume.get(before.volume) ?? [], after: "check" }),
    );
}

/** `before` is the state from before `all`, the volume's backups, were listed. */
export function correctLastBackup(
  tx: WriteTx,
  { destinationId, id, snapshotId }: NormalizedBackupState,
  { after, all }: { readonly all: readonly StoredBackup[]; readonly after: "check" | "removal" },
): void {
  const state = tx.backupStates.get(id);
  if (state?.snapshotId !== snapshotId) return;
  const { stack } = all.find((each) => each.id === snapshotId) ?? {};
  const good = withoutTrashed(tx, destinationId, all).filter((each) => each.isDamaged !== true);
  const own = good.filter((each) => tx.clusters.get(each.clusterId) && each.stack === (stack ?? each.stack));
  const isGone = snapshotId !== "" && !good.some((each) => each.id === snapshotId);
  const isFailure = after === "check" && state.dueAtMs !== 0 && state.error === "";
  const error = isFailure ? `backup ${shortBackupId(snapshotId)} is damaged or gone: make a new one` : state.error;
  const next = withEarlier(isGone ? withLast({ ...state, error }, own[0]) : state, good);
  if (!equalValues(next, state)) tx.backupStates.update(next);
}

function withLast(state: NormalizedBackupState, backup: StoredBackup | undefined): NormalizedBackupState {
  const { createdAtMs: succeededAtMs = 0, id: snapshotId = "", sizeBytes = 0 } = backup ?? {};
  return { ...state, snapshotId, sizeBytes, succeededAtMs, warnings: [] };
}

function withEarlier(state: NormalizedBackupState, good: readonly StoredBackup[]): NormalizedBackupState {
  const { earlier } = state;
  if (earlier === undefined || good.some(({ id }) => id === earlier.snapshotId)) return state;
  const newest = good.find(({ series }) => parseSeriesTag(series).origin === earlier.origin);
  return { ...state, earlier: newest && { ...earlier, snapshotId: newest.id, createdAtMs: newest.createdAtMs } };
}
