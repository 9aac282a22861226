// Backs up a volume, runs the housekeeping of a destination, and follows the jobs that use one.

import { type SwarmError, hasReason, preconditionError } from "../../../../proto/base/errors.ts";
import { printDecimalBytes } from "../../../../proto/base/units.ts";
import type { BackupProgress } from "../../../../proto/gen/backup-control.ts";
import type { MaintenanceProgress, MaintenanceRequest } from "../../../../proto/gen/backup-maintenance.ts";
import { BackupState } from "../../../../proto/gen/backups.ts";
import { backupSubject } from "../../../../proto/model/volume/backup-health.ts";
import { isFromDaemon } from "../../errors.ts";
import { follow, lostContact } from "../../follow.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";
import { nodeRef } from "../node/ref.ts";

/** How many backups that others started the command waits for before its own. */
const TURNS_MAX = 10;
const HOUSEKEEPING_RUNS_MAX = 3;

export interface BackupRequest {
  /** Empty for the cluster's state. */
  readonly volume: string;
  /** The destination, if there are several. */
  readonly to?: string;
  /** The default is the volume's home. */
  readonly node?: string;
  readonly detach?: boolean;
}

export type JobProgress =
  | ({ readonly kind: "job" } & Pick<BackupProgress, "doneBytes" | "totalBytes" | "waiting">)
  /** The wait is about to fail, but the job continues. */
  | { readonly kind: "detached" };

/** Empty if there is nothing to report. */
export function jobLine({ doneBytes, totalBytes, waiting }: Extract<JobProgress, { kind: "job" }>): string {
  if (waiting !== "") return `Waiting: ${waiting}`;
  return totalBytes === 0 ? "" : `${printDecimalBytes(doneBytes)} of ${printDecimalBytes(totalBytes)}`;
}

export async function backupVolume(
  client: OperationClient,
  { detach = false, node = "", to: destination = "", volume }: BackupRequest,
  onProgress: OnProgress<JobProgress>,
): Promise<BackupState> {
  const { signal } = client;
  const control = await client.control();
  const request = { volume, destination, nodeRef: await nodeRef(client, node) };
  const subject = backupSubject(request);
  for (let turn = 0; turn < TURNS_MAX; turn += 1) {
    const { started, state = BackupState.create(), warnings } = await control.startBackup(request, { signal });
    reportLabeled(onProgress, warnings);
    if (detach && !started) throw preconditionError(`a backup of ${subject} is already in progress`);
    if (detach) return state;
    const hasEnded = ({ state: now }: BackupProgress): boolean => now?.runs !== state.runs || now.startedAtMs === 0;
    const { state: ended = BackupState.create() } = await followJob(client, { id: state.id, hasEnded }, onProgress);
    if (!started) continue;
    // The error may be that of a scheduled backup that followed at once.
    const isMade = ended.snapshotId !== state.snapshotId && ended.succeededAtMs >= state.startedAtMs;
    if (ended.error !== "" && !isMade) throw preconditionError(`the backup of ${subject} failed: ${ended.error}`);
    return ended;
  }
  throw preconditionError(`other backups of ${subject} keep starting: try again later`);
}

/** Follows a backup, a restore or a restore test, and returns its last progress. */
export async function followJob(
  client: OperationClient,
  { hasEnded, id }: { readonly id: string; readonly hasEnded: (progress: BackupProgress) => boolean },
  onProgress: OnProgress<JobProgress>,
): Promise<BackupProgress> {
  const control = await client.control();
  return follow(client, { open: () => control.watchBackup({ ref: id }, { signal: client.signal }) }, (progress) => {
    if (hasEnded(progress)) return progress;
    onProgress({ ...progress, kind: "job" });
    return undefined;
  }).catch((error: unknown) => {
    onProgress({ kind: "detached" });
    throw error;
  });
}

/**
 * The work stops when its stream breaks, so it is started again. That is not safe for a removal, which would fail on the
 * backups that are gone, or for a forced unlock, which would remove locks taken since.
 */
export async function runHousekeeping(
  client: OperationClient,
  request: MaintenanceRequest,
  onProgress: OnProgress<JobProgress>,
): Promise<MaintenanceProgress> {
  const control = await client.control();
  const { action } = request;
  const runsMax =
    action?.$case === "remove" || (action?.$case === "unlock" && action.value.force) ? 1 : HOUSEKEEPING_RUNS_MAX;
  const outageError = lostContact("the command may be partly done: check the destination, and run it again");
  const report = (waiting: string): void => onProgress({ kind: "job", doneBytes: 0, totalBytes: 0, waiting });
  let [isRunning, runs] = [false, 0];
  const onOutage = (error: SwarmError): void => {
    // A repository that is unreachable or locked is Unavailable too.
    const isLost = hasReason(error, "leader-lost", "no-leader", "daemon-stopping") || !isFromDaemon(error);
    if (isRunning ? !isLost : runsMax === 1) throw error;
    if (isRunning && ++runs === runsMax) throw outageError(error);
    isRunning = false;
    report("the leader is unavailable; the command starts again when there is one");
  };
  const open = (): AsyncIterable<MaintenanceProgress> =>
    control.maintainBackupDestination(request, { signal: client.signal });
  return follow(client, { open, isFirstCall: true, onOutage, outageError }, (progress) => {
    isRunning = true;
    report(progress.waiting);
    return progress.isDone ? progress : undefined;
  });
}
