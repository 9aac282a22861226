// Restores volumes from their backups or snapshots, or tests that they can be restored.

import { invalid, isSwarmError, preconditionError } from "../../../../proto/base/errors.ts";
import type { BackupChoices, BackupProgress, RestoreVolumeResponse } from "../../../../proto/gen/backup-control.ts";
import { VolumeRestore, VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import { type RestoreTestRequest, RestoreTestRun } from "../../../../proto/gen/restore-tests.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { parseVolumeTime } from "../../../../proto/model/volume/time.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import { LONG_TIMEOUT_MS } from "../../../../proto/rpc/limits.ts";
import { type OnProgress, type OperationClient, reportLabeled } from "../../operation.ts";
import { nodeRef } from "../node/ref.ts";
import { type JobProgress, followJob } from "./backup.ts";
import { untilRestarted } from "./restarted.ts";

type Backups = BackupChoices["backups"];

export interface RestoreSettings {
  /** The destination. The default is any. */
  readonly from?: string;
  readonly overwrite?: boolean;
  /** Stops the tasks that use the volume, and waits until they run again afterwards. */
  readonly stop?: boolean;
  readonly detach?: boolean;
}

export interface RestoreRequest extends RestoreSettings {
  readonly volume: string;
  /** The default is the newest. */
  readonly backup?: string;
  /** Restores to a volume with this name. */
  readonly as?: string;
  readonly node?: string;
  /** Selects among the newest backups of several series. Without it, such a restore is rejected. */
  readonly choose?: ((backups: Backups) => Promise<Backups[number]>) | undefined;
}

export type AcceptedRestore = Pick<RestoreVolumeResponse, "backup" | "restore" | "warnings">;

export type RestoreProgress =
  | JobProgress
  | ({ readonly kind: "accepted" } & AcceptedRestore)
  | { readonly kind: "restored"; readonly restore: VolumeRestore }
  | { readonly kind: "skipped"; readonly volume: string; readonly message: string }
  | { readonly kind: "failed"; readonly volume: string; readonly message: string };

export async function restoreVolume(
  client: OperationClient,
  settings: RestoreRequest,
  onProgress: OnProgress<RestoreProgress>,
): Promise<void> {
  const { volume, as: target = volume, choose, from: destination = "", node = "", overwrite = false, stop } = settings;
  // In the request, empty values mean the volume itself and the newest backup.
  checkVolumeName(target);
  if (settings.backup === "") throw invalid("--backup needs the ID of a backup");
  const control = await client.control();
  const call = { signal: client.signal, timeoutMs: LONG_TIMEOUT_MS };
  const backupRef = settings.backup ?? "";
  const request = { volume, target, backupRef, destination, overwrite, stop, nodeRef: await nodeRef(client, node) };
  let response = await control.restoreVolume({ ...request, canChoose: choose !== undefined }, call);
  if (response.choices !== undefined && choose !== undefined) {
    const chosen = await choose(response.choices.backups);
    response = await control.restoreVolume({ ...request, backupRef: chosen.id, destination: chosen.destination }, call);
  }
  announce(response, onProgress);
  if (settings.detach === true) return;
  const restored = await untilRestored(client, response, onProgress);
  if (stop === true) await untilRestarted(client, restored, onProgress);
}

/**
 * Restores the nearest snapshot or backup before `at`, which is the text of `--at`. In place, the volumes that are written
 * together with it return too, unless `alone` is set.
 */
export async function restoreVolumeAt(
  client: OperationClient,
  settings: Omit<RestoreRequest, "backup" | "choose"> & { readonly at: string; readonly alone?: boolean },
  onProgress: OnProgress<RestoreProgress>,
): Promise<void> {
  const { volume, as: target = volume, from: destination = "", node = "", overwrite = false, stop = false } = settings;
  checkVolumeName(target);
  const at = parseVolumeTime(settings.at, client.now());
  const control = await client.control();
  const request = { volume, at, target, destination, overwrite, stop, nodeRef: await nodeRef(client, node) };
  const call = { signal: client.signal, timeoutMs: LONG_TIMEOUT_MS };
  const response = await control.restoreVolumeAt({ ...request, alone: settings.alone === true }, call);
  const begun = [response, ...response.others];
  for (const each of begun) announce(each, onProgress);
  if (settings.detach === true) return;
  const restored: VolumeRestore[] = [];
  for (const each of begun) restored.push(await untilRestored(client, each, onProgress));
  for (const each of restored) if (each.stop) await untilRestarted(client, each, onProgress);
}

/** Restores a stack's volumes, or every volume. One that fails does not stop the others. */
export async function restoreVolumes(
  client: OperationClient,
  settings: RestoreSettings & { readonly stack?: string },
  onProgress: OnProgress<RestoreProgress>,
): Promise<void> {
  const { from: destination = "", overwrite = false, stack = "", stop = false } = settings;
  // In the request, an empty name means every volume.
  if (settings.stack === "") throw invalid("--stack needs the name of a stack");
  const control = await client.control();
  const call = { signal: client.signal, timeoutMs: LONG_TIMEOUT_MS };
  const { volumes } = await control.restoreVolumes({ stack, destination, overwrite, stop }, call);
  for (const each of volumes) {
    const { error, skipped, volume } = each;
    if (skipped !== "") onProgress({ kind: "skipped", volume, message: skipped });
    else if (error !== "") onProgress({ kind: "failed", volume, message: `cannot restore volume ${volume}: ${error}` });
    else announce(each, onProgress);
  }
  const failed = volumes.filter(({ error }) => error !== "");
  const restored: VolumeRestore[] = [];
  for (const each of volumes) {
    if (each.restore === undefined || settings.detach === true) continue;
    try {
      restored.push(await untilRestored(client, each, onProgress));
    } catch (error) {
      if (!isSwarmError(error, "FailedPrecondition")) throw error;
      onProgress({ kind: "failed", volume: each.volume, message: error.message });
      failed.push(each);
    }
  }
  if (failed.length > 0) throw preconditionError(`not restored: ${failed.map(({ volume }) => volume).join(", ")}`);
  if (stop) for (const each of restored) await untilRestarted(client, each, onProgress);
}

function announce(response: AcceptedRestore, onProgress: OnProgress<RestoreProgress>): void {
  onProgress({ ...response, kind: "accepted" });
  reportLabeled(onProgress, response.warnings);
}

export async function untilRestored(
  client: OperationClient,
  { restore = VolumeRestore.create() }: Pick<RestoreVolumeResponse, "restore">,
  onProgress: OnProgress<RestoreProgress>,
): Promise<VolumeRestore> {
  const ended = await followRestore(client, restore.id, onProgress);
  if (ended.phase !== Phase.COMPLETE)
    throw preconditionError(`the restore of volume ${restore.volume} failed: ${ended.error}`);
  onProgress({ kind: "restored", restore });
  reportLabeled(onProgress, ended.warnings);
  return ended;
}

/** Returns the restore once it has ended. */
async function followRestore(
  client: OperationClient,
  id: string,
  onProgress: OnProgress<JobProgress>,
): Promise<VolumeRestore> {
  const hasEnded = (progress: BackupProgress): boolean => (progress.restore?.phase ?? Phase.FAILED) >= Phase.COMPLETE;
  return (await followJob(client, { id, hasEnded }, onProgress)).restore ?? VolumeRestore.create();
}

/** Throws FailedPrecondition if the test fails. */
export async function runRestoreTest(
  client: OperationClient,
  { detach = false, ...request }: RestoreTestRequest & { readonly detach?: boolean },
  onProgress: OnProgress<JobProgress | { readonly kind: "accepted"; readonly run: RestoreTestRun }>,
): Promise<RestoreTestRun> {
  const call = { signal: client.signal, timeoutMs: LONG_TIMEOUT_MS };
  const { run = RestoreTestRun.create(), warnings } = await (await client.control()).startRestoreTest(request, call);
  onProgress({ kind: "accepted", run });
  reportLabeled(onProgress, warnings);
  if (detach) return run;
  const hasEnded = ({ test = run }: BackupProgress): boolean => test.endedAtMs > 0;
  const { test: ended = run } = await followJob(client, { id: run.id, hasEnded }, onProgress);
  if (ended.error !== "") throw preconditionError(`the test of ${testSubject(request, run)} failed: ${ended.error}`);
  return ended;
}

export function testSubject({ volume }: RestoreTestRequest, { snapshotId }: RestoreTestRun): string {
  return `backup ${shortBackupId(snapshotId)} of volume ${volume}`;
}
