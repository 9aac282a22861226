// `volume restore`: starts the restore of one or more volumes, and waits until they are installed.

import { invalid } from "../../../../proto/base/errors.ts";
import { ago, printDecimalBytes } from "../../../../proto/base/units.ts";
import { VolumeRestore } from "../../../../proto/gen/backups.ts";
import { describeBackup, shortBackupId } from "../../../../proto/model/volume/backup-health.ts";
import { printStateTime } from "../../../../proto/model/volume/time.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import type { OnProgress } from "../../../client/operation.ts";
import {
  type AcceptedRestore,
  type RestoreProgress,
  type RestoreRequest,
  restoreVolume,
  restoreVolumeAt,
  restoreVolumes,
} from "../../../client/operations/volume/restore.ts";
import { type Context, inform, print } from "../../context.ts";
import { promptLine } from "../../registry/prompt.ts";
import { jobPrinter } from "./progress.ts";

export interface RestoreOptions extends Omit<RestoreRequest, "choose" | "volume"> {
  readonly at?: string;
  readonly alone?: boolean;
  readonly all?: boolean;
  readonly stack?: string;
  readonly cancel?: boolean;
  /** The ID of an item in the trash. */
  readonly trash?: string;
}

export async function restore(context: Context, volume: string | undefined, options: RestoreOptions): Promise<void> {
  if ([volume, options.all, options.stack].filter((each) => each !== undefined && each !== false).length !== 1)
    throw invalid("specify either a volume, --all or --stack");
  const show = restorePrinter(context, { namesTime: options.at !== undefined });
  if (volume === undefined) return restoreVolumes(context, options, show);
  if (options.cancel === true) return cancel(context, options.as ?? volume);
  if (options.at !== undefined) return restoreVolumeAt(context, { ...options, volume, at: options.at }, show);
  const canPrompt = context.stdin.isTTY === true && context.stdout.isTTY === true;
  await restoreVolume(context, { ...options, volume, choose: canPrompt ? prompt(context) : undefined }, show);
}

async function cancel(context: Context, volume: string): Promise<void> {
  checkVolumeName(volume);
  await (await context.control()).cancelVolumeRestore({ ref: volume }, { signal: context.signal });
  print(context, `Cancelled the restore of volume ${volume}.`);
}

function prompt(context: Context): RestoreRequest["choose"] {
  return async (backups) => {
    print(context, "The volume has several series of backups, which hold different data. The newest of each:");
    for (const [index, backup] of backups.entries()) print(context, `  ${index + 1}. ${describeBackup(backup)}`);
    const question = `Which one do you want to restore? [1-${backups.length}] `;
    const answer = await promptLine(context, question, { isHidden: false });
    const chosen = backups.find((_backup, index) => answer.trim() === String(index + 1));
    if (chosen === undefined) throw invalid("no backup was chosen, and nothing was restored");
    return chosen;
  };
}

export function restorePrinter(
  context: Context,
  { namesTime = false }: { namesTime?: boolean } = {},
): OnProgress<RestoreProgress> {
  const showJob = jobPrinter(context);
  return (event) => {
    if (event.kind === "accepted") (namesTime ? announceTime : announce)(context, event);
    else if (event.kind === "skipped") print(context, `Skipped volume ${event.volume}: ${event.message}.`);
    else if (event.kind === "failed") inform(context, event.message);
    else if (event.kind === "restored") {
      const { hostname, services, volume } = event.restore;
      const home = services.length === 0 ? "" : ` It is the home of ${services.join(", ")}.`;
      print(context, `Restored volume ${volume} on ${hostname}.${home}`);
      if (namesTime && event.restore.overwrite) inform(context, 'What it replaced is in "tsswarm trash ls".');
    } else showJob(event);
  };
}

function announce(context: Context, { backup, restore: begun }: AcceptedRestore): void {
  const { hostname, snapshotId, volume } = begun ?? VolumeRestore.create();
  const about =
    backup === undefined
      ? "already in progress"
      : `${printDecimalBytes(backup.sizeBytes)}, created ${ago(backup.createdAtMs, context.now()).toLowerCase()}`;
  print(context, `Restoring volume ${volume} on ${hostname} from backup ${shortBackupId(snapshotId)} (${about}).`);
}

function announceTime(context: Context, { backup, restore: begun }: AcceptedRestore): void {
  const { hostname, snapshotId, source, volume } = begun ?? VolumeRestore.create();
  const atMs = backup?.createdAtMs ?? 0;
  const from = source === undefined ? `backup ${shortBackupId(snapshotId)}` : `snapshot ${snapshotId}`;
  const time = `${printStateTime(atMs)} (${ago(atMs, context.now()).toLowerCase()})`;
  print(context, `Restoring volume ${volume} on ${hostname} from ${from} of ${time}.`);
}
