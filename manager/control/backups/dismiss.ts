// Records a user's decision that a new series, or the end of a schedule, is intended. No backup is removed.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { DismissBackupAlertsRequest, DismissBackupAlertsResponse } from "../../../proto/gen/backup-control.ts";
import { backupSubject } from "../../../proto/model/volume/backup-health.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import type { BackupDeps } from "./types.ts";

export function dismissAlerts(
  { backupAccess, store }: BackupDeps,
  request: DismissBackupAlertsRequest,
): Promise<DismissBackupAlertsResponse> {
  const { destination, volume } = request;
  return store.update((tx) => {
    backupAccess?.requireVolume(tx, volume);
    if (volume !== "") checkVolumeName(volume);
    const states = tx.backupStates
      .byVolume(volume)
      .filter(({ destinationName }) => destination === "" || destinationName === destination)
      .filter(({ earlier, endedAtMs }) => earlier !== undefined || endedAtMs !== 0);
    if (states.length === 0)
      throw new SwarmError(
        "NotFound",
        `${backupSubject(request)} has no alert about a new series or an ended schedule`,
      );
    for (const state of states)
      tx.backupStates.update({
        ...state,
        earlier: undefined,
        endedAtMs: 0,
        endedSilently: undefined,
        isNeglected: false,
      });
    return {};
  });
}
