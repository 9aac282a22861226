// Starts and cancels the restore of a volume. The restore pass commits it, so it continues without the caller.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { ListedBackup, RestoreVolumeRequest, RestoreVolumeResponse } from "../../../proto/gen/backup-control.ts";
import { type VolumeRestore, VolumeRestore_Phase as Phase } from "../../../proto/gen/backups.ts";
import { newId } from "../../../proto/model/ids.ts";
import { shortBackupId } from "../../../proto/model/volume/backup-health.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import { beginRestore } from "../../volumes/backups/begin-restore.ts";
import { activeRestoreOf, endRestore } from "../../volumes/backups/restores.ts";
import { findNode } from "../nodes/nodes.ts";
import { findBackups } from "./list.ts";
import type { BackupDeps } from "./types.ts";

interface Choice {
  readonly backup: ListedBackup;
  readonly warnings: readonly string[];
}

export async function restoreVolume(
  deps: BackupDeps,
  request: RestoreVolumeRequest,
  signal: AbortSignal,
): Promise<RestoreVolumeResponse> {
  const { backupRef, destination, volume } = request;
  const target = request.target === "" ? volume : request.target;
  for (const name of [volume, target]) {
    deps.backupAccess?.requireVolume(deps.store.view(), name);
    checkVolumeName(name);
  }
  const { backups, errors } = await findBackups(deps, { volume, destination }, signal);
  const [error] = errors;
  // The newest backup may be in the destination that cannot be read.
  if (error !== undefined && (backupRef === "" || backups.length === 0))
    throw new SwarmError("FailedPrecondition", backups.length === 0 ? error : `${error}; choose another with --from`);
  const clusterId = deps.store.view().clusters.all()[0]?.id ?? "";
  const { backup, warnings } = backupRef === "" ? newest(backups, { clusterId, volume }) : named(backups, request);
  const begun = await deps.store.update((tx) =>
    beginRestore(tx, {
      backup,
      volume: target,
      overwrite: request.overwrite,
      node: request.nodeRef === "" ? undefined : findNode(tx, request.nodeRef),
      newId: () => newId(deps.random),
      limits: deps.backupAccess?.limits,
      authorize: deps.backupAccess?.requireRestore,
    }),
  );
  return { ...begun, warnings: [...warnings, ...begun.warnings] };
}

/** Only a restore that is not committed yet can be cancelled. */
export function cancelRestore({ backupAccess, store }: BackupDeps, volume: string): Promise<VolumeRestore> {
  return store.update((tx) => {
    backupAccess?.requireVolume(tx, volume);
    checkVolumeName(volume);
    const restore = activeRestoreOf(tx, volume);
    if (restore === undefined) throw new SwarmError("NotFound", `volume ${volume} is not being restored`);
    if (restore.phase !== Phase.DOWNLOADING)
      throw new SwarmError("FailedPrecondition", `the restored volume ${volume} is already being installed`);
    endRestore(tx, restore, { error: "it was cancelled", now: tx.atMs });
    return restore;
  });
}

/** Prefers this cluster's backups, because another cluster can have a volume of the same name. */
function newest(
  all: readonly ListedBackup[],
  { clusterId, volume }: Pick<ListedBackup, "clusterId" | "volume">,
): Choice {
  const filled = all.some(({ isEmpty }) => !isEmpty) ? all.filter(({ isEmpty }) => !isEmpty) : all;
  const backup = filled.find(({ isOwn }) => isOwn) ?? filled.find((each) => each.clusterId === clusterId) ?? filled[0];
  const list = `"tsswarm volume backups ${volume}"`;
  if (backup === undefined)
    throw new SwarmError("NotFound", `volume ${volume} has no backups: "tsswarm volume backups" lists them all`);
  const warnings = [
    ...(all.slice(0, all.indexOf(backup)).some(({ isEmpty }) => isEmpty)
      ? [`newer backups are of an empty volume and were skipped: see ${list}`]
      : []),
    ...(filled.some((each) => each.isOwn !== backup.isOwn || each.clusterId !== backup.clusterId)
      ? [`backups by another cluster, or from before this one was rebuilt, were not considered: see ${list}`]
      : []),
  ];
  return { backup, warnings };
}

function named(all: readonly ListedBackup[], { backupRef, volume }: RestoreVolumeRequest): Choice {
  const [backup, ...others] = all.filter(({ id }) => id.startsWith(backupRef));
  const ref = shortBackupId(backupRef);
  if (backup === undefined)
    throw new SwarmError(
      "NotFound",
      `volume ${volume} has no backup ${ref}: "tsswarm volume backups ${volume}" lists them`,
    );
  if (others.some(({ id }) => id !== backup.id))
    throw new SwarmError("InvalidArgument", `backup ${ref} is ambiguous: give more of its ID`);
  return { backup, warnings: [] };
}
