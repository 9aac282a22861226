// Starts a backup now. The backup pass does the rest, so it continues under a new leader and without the caller.

import { SwarmError, invalid, preconditionError } from "../../../proto/base/errors.ts";
import type { StartBackupRequest, StartBackupResponse } from "../../../proto/gen/backup-control.ts";
import { newId } from "../../../proto/model/ids.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import { forDeployer, isRunning, newState, started } from "../../volumes/backups/runs.ts";
import { checkNoRehearsal } from "../../../proto/model/recovery.ts";
import { currentCopies, sourceOf } from "../../volumes/backups/source.ts";
import { UNSCHEDULED_MAX } from "../../volumes/backups/states.ts";
import { hostOf } from "../../volumes/copies.ts";
import { findNode } from "../nodes/nodes.ts";
import { findDestination, repositoriesOf, repositoryOf } from "./find.ts";
import type { BackupDeps } from "./types.ts";

export function startBackup(deps: BackupDeps, request: StartBackupRequest): Promise<StartBackupResponse> {
  const { nodeRef, volume } = request;
  const isAdmin = deps.backupAccess === undefined;
  return deps.store.update((tx) => {
    const stack = deps.backupAccess?.requireVolume(tx, volume) ?? "";
    if (volume !== "") checkVolumeName(volume);
    else if (nodeRef !== "") throw invalid("--node applies only to the backup of a volume");
    const destination = findDestination(tx, request.destination);
    checkNoRehearsal(tx);
    repositoriesOf(deps);
    repositoryOf(destination);
    const stored = tx.backupStates.byVolume(volume).find((state) => state.destinationName === destination.name);
    if (stored !== undefined && isRunning(stored))
      return { state: isAdmin ? stored : forDeployer(stored), started: false, warnings: [] };
    if (
      stored === undefined &&
      tx.backupStates.all().filter(({ manual }) => manual !== undefined).length >= UNSCHEDULED_MAX
    )
      throw new SwarmError("ResourceExhausted", "too many volumes are being backed up by hand: try again later");
    const idle = stored ?? newState({ id: newId(deps.random), destinationName: destination.name, volume });
    const manual = { nodeId: nodeRef === "" ? "" : findNode(tx, nodeRef).id, stack };
    const state = started({ ...idle, destinationId: destination.id }, tx.atMs, manual);
    const source = volume === "" ? undefined : sourceOf(tx, state);
    if (source?.kind === "impossible") throw preconditionError(source.reason);
    if (stored === undefined) tx.backupStates.create(state);
    else tx.backupStates.update(state);
    const warnings =
      source?.kind === "ready" && !currentCopies(tx, volume).includes(source.copy)
        ? [`the copy on ${hostOf(tx, source.copy)} is not the current one, but its backup becomes the newest`]
        : [];
    return { state: isAdmin ? state : forDeployer(state), started: true, warnings };
  });
}
