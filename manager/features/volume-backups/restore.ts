// Starts and cancels the restore of a volume. The restore pass commits it, so it continues without the caller.

import { notFound, preconditionError, unavailable } from "../../../proto/base/errors.ts";
import type { RestoreVolumeRequest, RestoreVolumeResponse } from "../../../proto/gen/backup-control.ts";
import { type VolumeRestore, VolumeRestore_Phase as Phase } from "../../../proto/gen/backups.ts";
import { newId } from "../../../proto/model/ids.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import { beginVolumeRestore } from "../../mechanisms/volumes/backups/begin-restore.ts";
import { activeVolumeRestoreOf, endVolumeRestore, groupOf } from "../../mechanisms/volumes/backups/restores.ts";
import { findNode } from "../../lifecycle/nodes/nodes.ts";
import { chooseBackup, requireChosen } from "./choose.ts";
import type { BackupDeps } from "./types.ts";
import { watchBackup } from "./watch.ts";

export async function restoreVolume(
  deps: BackupDeps,
  request: RestoreVolumeRequest,
  signal: AbortSignal,
): Promise<RestoreVolumeResponse> {
  const { volume } = request;
  const target = request.target === "" ? volume : request.target;
  for (const name of [volume, target]) {
    deps.backupAccess?.requireVolume(deps.store.view(), name);
    checkVolumeName(name);
  }
  const choice = await chooseBackup(deps, request, signal);
  if (choice.kind === "ambiguous" && request.canChoose === true)
    return { restore: undefined, backup: undefined, warnings: [], others: [], choices: { backups: choice.choices } };
  const { backup, warnings } = requireChosen(choice);
  const begun = await deps.store.update((tx) =>
    beginVolumeRestore(tx, {
      backup,
      volume: target,
      overwrite: request.overwrite,
      stop: request.stop === true,
      node: request.nodeRef === "" ? undefined : findNode(tx, request.nodeRef),
      newId: () => newId(deps.random),
      limits: deps.backupAccess?.limits,
      restoreOptions: deps.backupAccess?.restoreOptions,
      authorize: deps.backupAccess?.requireRestore,
    }),
  );
  return { ...begun, warnings: [...warnings, ...begun.warnings], others: [] };
}

/** Returns once the restore can no longer take effect, and throws if it has or still may. */
export async function cancelRestore(deps: BackupDeps, volume: string, signal: AbortSignal): Promise<VolumeRestore> {
  const { id } = await deps.store.update((tx) => {
    deps.backupAccess?.requireVolume(tx, volume);
    checkVolumeName(volume);
    const restore = activeVolumeRestoreOf(tx, volume);
    if (restore === undefined) throw notFound(`volume ${volume} is not being restored`);
    deps.backupAccess?.requireCancel(tx, restore);
    const sibling = groupOf(tx, restore).find(
      (each) => each.id !== restore.id && (each.phase === Phase.INSTALLING || each.phase === Phase.COMPLETE),
    );
    if (sibling !== undefined && restore.error === "")
      throw preconditionError(
        `it is too late to cancel: volume ${sibling.volume} of the same task may already be replaced`,
      );
    const error = restore.error || "it was cancelled";
    const marked = restore.error === "" ? { ...restore, isCancelled: true } : restore;
    if (restore.phase === Phase.DOWNLOADING) endVolumeRestore(tx, marked, { error, now: tx.atMs });
    else tx.volumeRestores.update({ ...marked, error });
    return restore;
  });
  for await (const { restore } of watchBackup(deps, id, signal)) {
    if (restore?.phase === Phase.FAILED) return restore;
    if (restore?.phase === Phase.COMPLETE)
      throw preconditionError(`it is too late to cancel: volume ${volume} has been restored`);
  }
  throw unavailable("the leader changed: try again");
}
