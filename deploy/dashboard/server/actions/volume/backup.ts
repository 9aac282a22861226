// Backs up a volume.

import { preconditionError } from "../../../../../proto/base/errors.ts";
import { printDecimalBytes } from "../../../../../proto/base/units.ts";
import { labeled } from "../../../../../proto/base/warning.ts";
import { shortBackupId } from "../../../../../proto/model/volume/backup-health.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import { backupVolume } from "../../../../client/operations/volume/backup.ts";
import { text } from "../fields.ts";
import { withoutState } from "../target.ts";
import { type VolumeHandler, chosenCopy, flags, jobReporter, parseVolume, readCopies } from "./common.ts";

export const VOLUME_BACKUP: VolumeHandler<"volume-backup"> = {
  writes: ["startBackup"],
  parse: (fields) => ({ kind: "volume-backup", ...parseVolume(fields), to: text(fields["to"], "destination") }),
  read: withoutState,
  command: ({ node, to, volume }) => ({ words: ["volume", "backup", ...flags({ to, node })], target: volume }),
  plan: async ({ client }, action) => {
    const { to: destination, volume } = action;
    const copy = chosenCopy(await readCopies(client, [volume]), action);
    if (copy === undefined) throw preconditionError(`no node has a current copy of volume ${volume}`);
    const control = await client.control();
    const { states } = await collectPages(control.listBackupStates({ volume, destination }, { signal: client.signal }));
    // The operation would wait for its turn, and never start if the page were closed.
    if (states.some(({ startedAtMs }) => startedAtMs > 0))
      throw preconditionError(`a backup of volume ${volume} is already in progress: wait until it has finished`);
    return {
      note: "Tasks keep running, but may pause briefly. A manual backup never expires.",
      changes: [`+ backup of ${volume} on ${copy.hostname} in ${destination}`],
    };
  },
  run: async (context, action) => {
    const { sizeBytes, snapshotId, warnings } = await backupVolume(context.client, action, jobReporter(context));
    context.print(`Created backup ${shortBackupId(snapshotId)} (${printDecimalBytes(sizeBytes)}).`);
    for (const warning of warnings) context.print(labeled(warning));
    return { kind: "done" };
  },
};
