// `volume restore`: starts the restore of one or more volumes, and waits until they are installed.

import { SwarmError, invalid, isSwarmError } from "../../../../proto/base/errors.ts";
import { printDecimalBytes } from "../../../../proto/base/units.ts";
import type { RestoreVolumeResponse } from "../../../../proto/gen/backup-control.ts";
import { VolumeRestore, VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import { type Context, print, warn } from "../../context.ts";
import { nodeRef } from "../../../client/operations/node/ref.ts";
import { warnAll } from "../cluster.ts";
import { withChosenBackup } from "./choose.ts";
import { ago } from "./list.ts";
import { REPOSITORY_TIMEOUT_MS, follow } from "./progress.ts";

export interface RestoreOptions {
  readonly backup?: string;
  readonly from?: string;
  readonly as?: string;
  readonly node?: string;
  readonly overwrite?: boolean;
  readonly all?: boolean;
  readonly stack?: string;
  readonly stop?: boolean;
  readonly cancel?: boolean;
  readonly detach?: boolean;
}

export async function restore(context: Context, volume: string | undefined, options: RestoreOptions): Promise<void> {
  if ([volume, options.all, options.stack].filter((each) => each !== undefined && each !== false).length !== 1)
    throw invalid("specify either a volume, --all or --stack");
  await (volume === undefined ? restoreMany(context, options) : restoreOne(context, volume, options));
}

async function restoreOne(context: Context, volume: string, options: RestoreOptions): Promise<void> {
  const { signal } = context;
  const { as: target = volume, backup: backupRef = "", from: destination = "", overwrite = false } = options;
  // In the request, empty values mean the volume itself and the newest backup.
  checkVolumeName(target);
  if (options.backup === "") throw new SwarmError("InvalidArgument", "--backup needs the ID of a backup");
  const control = await context.control();
  if (options.cancel === true) {
    await control.cancelVolumeRestore({ ref: target }, { signal });
    print(context, `Cancelled the restore of volume ${target}.`);
    return;
  }
  const request = {
    volume,
    target,
    backupRef,
    destination,
    overwrite,
    stop: options.stop,
    nodeRef: await nodeRef(context, options.node ?? ""),
  };
  const response = await withChosenBackup(context, (chosen) =>
    control.restoreVolume({ ...request, ...chosen }, { signal, timeoutMs: REPOSITORY_TIMEOUT_MS }),
  );
  announce(context, response);
  if (options.detach !== true) await awaitRestore(context, response);
}

async function restoreMany(context: Context, options: RestoreOptions): Promise<void> {
  const { from: destination = "", overwrite = false, stack = "", stop = false } = options;
  // In the request, an empty name means every volume.
  if (options.stack === "") throw invalid("--stack needs the name of a stack");
  const control = await context.control();
  const call = { signal: context.signal, timeoutMs: REPOSITORY_TIMEOUT_MS };
  const { volumes } = await control.restoreVolumes({ stack, destination, overwrite, stop }, call);
  for (const each of volumes) {
    if (each.skipped !== "") print(context, `Skipped volume ${each.volume}: ${each.skipped}.`);
    else if (each.error !== "") warn(context, `cannot restore volume ${each.volume}: ${each.error}`);
    else announce(context, each);
  }
  const failed = volumes.filter(({ error }) => error !== "");
  for (const each of volumes) {
    if (each.restore === undefined || options.detach === true) continue;
    await awaitRestore(context, each).catch((error: unknown) => {
      if (!isSwarmError(error, "FailedPrecondition")) throw error;
      warn(context, error.message);
      failed.push(each);
    });
  }
  if (failed.length > 0)
    throw new SwarmError("FailedPrecondition", `not restored: ${failed.map(({ volume }) => volume).join(", ")}`);
}

function announce(context: Context, { backup, restore: begun, warnings }: RestoreVolumeResponse): void {
  const { hostname, snapshotId, volume } = begun ?? VolumeRestore.create();
  const about =
    backup === undefined
      ? "already in progress"
      : `${printDecimalBytes(backup.sizeBytes)}, created ${ago(backup.createdAtMs, context.now()).toLowerCase()}`;
  print(context, `Restoring volume ${volume} on ${hostname} from backup ${shortBackupId(snapshotId)} (${about}).`);
  warnAll(context, warnings);
}

async function awaitRestore(context: Context, response: RestoreVolumeResponse): Promise<void> {
  const { hostname, id, services, volume: target } = response.restore ?? VolumeRestore.create();
  const { restore: ended = VolumeRestore.create() } = await follow(context, {
    id,
    isOver: (progress) => (progress.restore?.phase ?? Phase.FAILED) >= Phase.COMPLETE,
  });
  if (ended.phase !== Phase.COMPLETE)
    throw new SwarmError("FailedPrecondition", `the restore of volume ${target} failed: ${ended.error}`);
  const home = services.length === 0 ? "" : ` It is the home of ${services.join(", ")}.`;
  print(context, `Restored volume ${target} on ${hostname}.${home}`);
  warnAll(context, ended.warnings);
}
