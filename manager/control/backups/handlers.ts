// The cluster API's handlers for backups and volume restores.

import type { ClusterControl } from "../cluster-control.ts";
import { yieldBetweenPages } from "../../../proto/rpc/pages.ts";
import { addDestination, listDestinations, removeDestination, updateDestination } from "./destinations.ts";
import { dismissAlerts } from "./dismiss.ts";
import { listBackupStates, listBackups } from "./list.ts";
import { maintainDestination } from "./maintenance/handler.ts";
import { restoreVolumes } from "./restore-many.ts";
import { cancelRestoreTest, scheduleRestoreTest, startRestoreTest } from "./restore-tests.ts";
import { cancelRestore, restoreVolume } from "./restore.ts";
import { setSchedule } from "./schedule.ts";
import { startBackup } from "./start.ts";
import { listBackupSummaries } from "./summaries.ts";
import type { BackupDeps } from "./types.ts";
import { watchBackup } from "./watch.ts";

type BackupMethod = Extract<
  keyof ClusterControl,
  `${string}Backup${string}` | `${string}RestoreTest` | "cancelVolumeRestore" | "restoreVolume" | "restoreVolumes"
>;

export function backupHandlers(deps: BackupDeps): Pick<ClusterControl, BackupMethod> {
  const { clock, store } = deps;
  return {
    addBackupDestination: (request, context) => addDestination(deps, request, context),
    updateBackupDestination: (request, context) => updateDestination(deps, request, context),
    listBackupDestinations: (_request, context) =>
      yieldBetweenPages(listDestinations(store.view(), context), { clock, signal: context.signal }),
    removeBackupDestination: ({ ref }, context) => removeDestination(deps, ref, context),
    maintainBackupDestination: (request, { signal }) => maintainDestination(deps, request, signal),
    setBackupSchedule: (request) => store.update((tx) => setSchedule(tx, request)),
    dismissBackupAlerts: (request) => dismissAlerts(deps, request),
    startBackup: (request) => startBackup(deps, request),
    listBackupStates: (request, { signal }) =>
      yieldBetweenPages(listBackupStates(store.view(), request), { clock, signal }),
    listBackups: (request, { signal }) => listBackups(deps, request, signal),
    restoreVolume: (request, { signal }) => restoreVolume(deps, request, signal),
    restoreVolumes: (request, { signal }) => restoreVolumes(deps, request, signal),
    cancelVolumeRestore: ({ ref }, { signal }) => cancelRestore(deps, ref, signal),
    startRestoreTest: (request, { signal }) => startRestoreTest(deps, request, signal),
    scheduleRestoreTest: (request) => store.update((tx) => scheduleRestoreTest(deps, tx, request)),
    cancelRestoreTest: ({ ref }) => store.update((tx) => cancelRestoreTest(deps, tx, ref)).then(() => ({})),
    listBackupSummaries: (request, { signal }) =>
      yieldBetweenPages(listBackupSummaries(store.view(), request, clock.now()), { clock, signal }),
    watchBackup: ({ ref }, { signal }) => watchBackup(deps, ref, signal),
  };
}
