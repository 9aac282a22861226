// The cluster API's handlers for backups and volume restores.

import type { UnixMs } from "../../../proto/base/clock.ts";
import { exhausted, invalid, notFound, preconditionError } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type {
  DismissBackupAlertsRequest,
  DismissBackupAlertsResponse,
  ListBackupsRequest,
  StartBackupRequest,
  StartBackupResponse,
} from "../../../proto/gen/backup-control.ts";
import { BackupSummary, type ListBackupSummariesResponse } from "../../../proto/gen/restore-tests.ts";
import { newId } from "../../../proto/model/ids.ts";
import { checkNoRehearsal } from "../../../proto/model/recovery.ts";
import { backupSubject } from "../../../proto/model/volume/backup-health.ts";
import { backupSummaries } from "../../../proto/model/volume/backup-summary.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { forDeployer, isRunning, newState, started } from "../../mechanisms/volumes/backups/runs.ts";
import { currentCopies, sourceOf } from "../../mechanisms/volumes/backups/source.ts";
import { UNSCHEDULED_MAX } from "../../mechanisms/volumes/backups/states.ts";
import { hostOf } from "../../mechanisms/volumes/copies.ts";
import type { ClusterControl } from "../../mechanisms/calls/cluster-control.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import { paged } from "../../mechanisms/calls/handlers.ts";
import { findNode } from "../../lifecycle/nodes/nodes.ts";
import type { NodeQueryDeps } from "../../mechanisms/calls/query-nodes.ts";
import { addDestination, listDestinations, removeDestination, updateDestination } from "./destinations.ts";
import { directoryVolumes, earlierChoices, replaceVolume } from "./directories.ts";
import {
  findDestination,
  findDestinations,
  repositoriesOf,
  repositoryOf,
} from "../../mechanisms/volumes/backups/find-destination.ts";
import { listBackupStates, listBackups } from "./list.ts";
import { listVolumeHistory, restoreVolumeAt } from "./points/handlers.ts";
import { runHousekeeping } from "./repository/handler.ts";
import { restoreVolumes } from "./restore-many.ts";
import { cancelRestoreTest, scheduleRestoreTest, startRestoreTest } from "./restore-tests.ts";
import { cancelRestore, restoreVolume } from "./restore.ts";
import { setSchedule } from "../../lifecycle/services/backup-schedules.ts";
import type { BackupDeps } from "./types.ts";
import { watchBackup } from "./watch.ts";
import { boundFiles } from "./bound-files.ts";
import { compareDirectory } from "./compare-directory.ts";

type BackupMethod = Extract<
  keyof ClusterControl,
  | `${string}Backup${string}`
  | `${string}RestoreTest`
  | "cancelVolumeRestore"
  | "restoreVolume"
  | "restoreVolumeAt"
  | "restoreVolumes"
  | "listVolumeHistory"
  | "listDirectoryVolumes"
  | "compareDirectory"
  | "replaceVolume"
>;

export function backupHandlers(deps: BackupDeps & NodeQueryDeps): Pick<ClusterControl, BackupMethod> {
  const { clock, store } = deps;
  return {
    addBackupDestination: (request, context) => addDestination(deps, request, context),
    updateBackupDestination: (request, context) => updateDestination(deps, request, context),
    listBackupDestinations: paged(clock, (_request, context) => listDestinations(store.view(), context)),
    removeBackupDestination: ({ ref }, context) => removeDestination(deps, ref, context),
    maintainBackupDestination: (request, { signal }) => runHousekeeping(deps, request, signal),
    setBackupSchedule: (request) => store.update((tx) => setSchedule(tx, request)),
    dismissBackupAlerts: (request) => dismissAlerts(deps, request),
    startBackup: (request, { signal }) => startBackup(deps, request, signal),
    listBackupStates: paged(clock, (request) => listBackupStates(store.view(), request)),
    listBackups: (request, { signal }) => listBackups(deps, request, signal),
    restoreVolume: (request, { signal }) => restoreVolume(deps, request, signal),
    restoreVolumeAt: (request, { signal }) => restoreVolumeAt(deps, request, signal),
    listVolumeHistory: ({ volume }, { signal }) => listVolumeHistory(deps, volume, signal),
    restoreVolumes: (request, { signal }) => restoreVolumes(deps, request, signal),
    listDirectoryVolumes: async ({ ref: stack }, { signal }) => {
      const view = store.view();
      const [volumes, files] = [directoryVolumes(deps, view, stack), await boundFiles(deps, { stack, view }, signal)];
      const names = [...volumes.map(({ name }) => name), ...files.map(({ volume }) => volume)];
      return { volumes, files, ...earlierChoices(deps, view, { stack, volumes: names }) };
    },
    compareDirectory: (request, { signal }) => compareDirectory(deps, request, signal),
    replaceVolume: (request) => store.update((tx) => replaceVolume(deps, tx, request)),
    cancelVolumeRestore: ({ ref }, { signal }) => cancelRestore(deps, ref, signal),
    startRestoreTest: (request, { signal }) => startRestoreTest(deps, request, signal),
    scheduleRestoreTest: (request) => store.update((tx) => scheduleRestoreTest(deps, tx, request)),
    cancelRestoreTest: ({ ref }) => store.update((tx) => cancelRestoreTest(deps, tx, ref)).then(() => ({})),
    listBackupSummaries: paged(clock, (request) => listBackupSummaries(store.view(), request, clock.now())),
    watchBackup: ({ ref }, { signal }) => watchBackup(deps, ref, signal),
  };
}

/** Records a user's decision that a new series, or the end of a schedule, is intended. No backup is removed. */
function dismissAlerts(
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
      throw notFound(`${backupSubject(request)} has no alert about a new series or an ended schedule`);
    for (const state of states)
      tx.backupStates.update({ ...state, earlier: undefined, endedAtMs: 0, isNeglected: false });
    return {};
  });
}

/** Starts a backup now. The backup pass does the rest, so it continues under a new leader and without the caller. */
async function startBackup(
  deps: BackupDeps,
  request: StartBackupRequest,
  signal: AbortSignal,
): Promise<StartBackupResponse> {
  const { nodeRef, volume } = request;
  const isAdmin = deps.backupAccess === undefined;
  const checkQuota = await deps.backupAccess?.admitBackup(signal);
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
      throw exhausted("too many volumes are being backed up by hand: try again later");
    checkQuota?.(tx);
    const idle = stored ?? newState({ id: newId(deps.random), destinationName: destination.name, volume });
    const manual = { nodeId: nodeRef === "" ? "" : findNode(tx, nodeRef).id, stack, author: tx.author };
    const state = started({ ...idle, destinationId: destination.id }, tx.atMs, manual);
    const source = volume === "" ? undefined : sourceOf(tx, state);
    if (source?.kind === "impossible") throw preconditionError(source.reason);
    if (stored === undefined) tx.backupStates.create(state);
    else tx.backupStates.update(state);
    const warnings =
      source?.kind === "ready" && !currentCopies(tx, volume).includes(source.copy)
        ? [
            asWarning(
              "backup-of-stale-copy",
              `the copy on ${hostOf(tx, source.copy)} is not the current one, but its backup becomes the newest`,
            ),
          ]
        : [];
    return { state: isAdmin ? state : forDeployer(state), started: true, warnings };
  });
}

/** Lists when each volume was last backed up and tested. It reads no repository. */
function* listBackupSummaries(
  view: ReadTx,
  { destination, volume }: ListBackupsRequest,
  now: UnixMs,
): Generator<ListBackupSummariesResponse> {
  if (destination !== "") findDestinations(view, destination);
  if (volume !== undefined) checkVolumeName(volume);
  const isListed = (each: { readonly destinationName: string }): boolean =>
    ["", each.destinationName].includes(destination);
  const records = {
    copies: view.volumes.all(),
    states: view.backupStates.all().filter(isListed),
    tests: view.restoreTests.all().filter(isListed),
  };
  const all = backupSummaries(records, now).filter((summary) => volume === undefined || summary.volume === volume);
  if (volume !== undefined && all.length === 0)
    throw notFound(`no node has a local volume ${volume}: "tsswarm volume ls --cluster" lists the volumes`);
  for (const summaries of paginate<BackupSummary>(all, BackupSummary)) yield { summaries };
}
