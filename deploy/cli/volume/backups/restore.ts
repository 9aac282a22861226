// `volume restore`: starts the restore of a volume and waits until the node has installed it.

import { SwarmError } from "../../../../proto/base/errors.ts";
import { printDecimalBytes } from "../../../../proto/base/units.ts";
import { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import { VolumeRestore, VolumeRestore_Phase as Phase } from "../../../../proto/gen/backups.ts";
import { shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import { type Context, print } from "../../context.ts";
import { nodeRef } from "../../node/ref.ts";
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
  readonly stop?: boolean;
  readonly cancel?: boolean;
  readonly detach?: boolean;
}

export async function restore(context: Context, volume: string, options: RestoreOptions): Promise<void> {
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
  const { backup = ListedBackup.create(), restore: { hostname, id, services } = VolumeRestore.create() } = response;
  const about = `${printDecimalBytes(backup.sizeBytes)}, created ${ago(backup.createdAtMs, context.now()).toLowerCase()}`;
  print(context, `Restoring volume ${target} on ${hostname} from backup ${shortBackupId(backup.id)} (${about}).`);
  warnAll(context, response.warnings);
  if (options.detach === true) return;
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
