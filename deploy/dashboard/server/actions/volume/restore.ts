// Restores one backup, in place of a volume's data or as a new volume.

import { notFound, preconditionError } from "../../../../../proto/base/errors.ts";
import { printUtc } from "../../../../../proto/base/timestamp.ts";
import { printDecimalBytes } from "../../../../../proto/base/units.ts";
import { asWarning } from "../../../../../proto/base/warning.ts";
import type { ListedBackup } from "../../../../../proto/gen/backup-control.ts";
import { shortBackupId } from "../../../../../proto/model/volume/backup-health.ts";
import { checkVolumeName } from "../../../../../proto/model/volume/volume.ts";
import { collectPages } from "../../../../../proto/rpc/pages.ts";
import type { OperationClient } from "../../../../client/operation.ts";
import { restoreVolume } from "../../../../client/operations/volume/restore.ts";
import type { VolumeAction } from "../../../api/volumes.ts";
import { text } from "../fields.ts";
import { withoutState } from "../target.ts";
import type { Draft } from "../handler.ts";
import { type VolumeHandler, chosenCopy, flags, jobReporter, parseVolume, readCopies, sinceText } from "./common.ts";

export const VOLUME_RESTORE: VolumeHandler<"volume-restore"> = {
  writes: ["restoreVolume"],
  parse: (fields) => ({
    kind: "volume-restore",
    ...parseVolume(fields),
    backup: text(fields["backup"], "backup"),
    from: text(fields["from"], "destination"),
    as: text(fields["as"], "name"),
  }),
  read: withoutState,
  command: ({ as, backup, from, node, volume }) => ({
    words: ["volume", "restore", ...flags({ backup, from, node, as }), ...(as === "" ? ["--overwrite", "--stop"] : [])],
    target: volume,
  }),
  plan: async ({ client, print }, action) => {
    const { as, from: destination, volume } = action;
    const control = await client.control();
    const { backups, errors } = await collectPages(
      control.listBackups({ volume, destination }, { signal: client.signal }),
    );
    // Only a full ID is accepted, so no other backup can take the confirmed one's place.
    const backup = backups.find(({ id }) => id === action.backup);
    if (backup === undefined)
      throw errors[0] === undefined
        ? notFound(`volume ${volume} has no such backup: choose another`)
        : preconditionError(errors[0]);
    if (backup.isDamaged) print("This backup is damaged, so the restore may fail.");
    if (backup.isEmpty) print("This backup has no files.");
    if (as === "") return planReplacement(client, action, backup);
    checkVolumeName(as);
    if ((await readCopies(client, [as])).length > 0)
      throw preconditionError(`volume ${as} already exists: choose another name`);
    return { note: "No data is replaced, and no task stops.", changes: [`+ volume ${as} from ${describe(backup)}`] };
  },
  run: async (context, { as, ...request }) => {
    const showJob = jobReporter(context);
    const target = as === "" ? { overwrite: true, stop: true } : { as };
    await restoreVolume(context.client, { ...request, ...target }, (event) => {
      if (event.kind === "accepted") context.print(`Downloading the backup to ${event.restore?.hostname}.`);
      else if (event.kind === "restored") context.print(`Restored volume ${event.restore.volume}.`);
      else if (event.kind === "job" || event.kind === "warning") showJob(event);
    });
    context.print(`Volume ${as || request.volume} is ready.`);
    return { kind: "done" };
  },
};

async function planReplacement(client: OperationClient, action: VolumeAction, backup: ListedBackup): Promise<Draft> {
  const { node, volume } = action;
  const copies = await readCopies(client, [volume]);
  const copy = chosenCopy(copies, action);
  const request = { filters: [{ key: "name", values: [volume] }], sizes: false };
  const { volumes } = await collectPages(
    (await client.control()).listClusterVolumes(request, { signal: client.signal }),
  );
  const own = volumes.filter(({ name, nodeId }) => name === volume && ["", nodeId].includes(node));
  const home = own.find(({ nodeId }) => nodeId === copy?.nodeId);
  const isLost = home === undefined || ["node down", "node removed"].includes(home.status);
  if (isLost && node !== "")
    throw preconditionError(`node ${copy?.hostname} is unavailable: wait for it, or restore to a new volume elsewhere`);
  const hasData = !isLost && home.status !== "missing";
  // Without its home, the leader may choose a node that has an old copy.
  const others = own.filter((each) => each !== home && (isLost || each.status === "replica"));
  const where = copy === undefined ? "" : ` on ${copy.hostname}`;
  const fresher = others.find(
    ({ replicaAgeMs = Infinity }) => !hasData && client.now() - replicaAgeMs > backup.createdAtMs,
  );
  return {
    note: "Tasks that use the volume stop during the restore. If it fails, they start again on the current data.",
    changes: [
      `~ volume ${volume}${where}: replace with ${describe(backup)}`,
      ...others.map(({ hostname, status }) => `~ copy on ${hostname} (${status}): may be replaced too`),
      ...new Set(own.flatMap(({ users }) => users.map((name) => `~ service ${name}: stop, and start again`))),
    ],
    warnings: [
      ...(isLost && copy !== undefined
        ? [asWarning("chosen-copy", `Node ${copy.hostname} is unavailable, so another node gets the volume.`)]
        : []),
      ...(fresher === undefined
        ? []
        : [
            asWarning(
              "chosen-copy",
              `The replica on ${fresher.hostname} is newer than this backup: a failover loses less.`,
            ),
          ]),
      ...(node === "" || backup.node === copy?.hostname
        ? []
        : [asWarning("chosen-copy", `This backup holds the data of another node, ${backup.node}.`)]),
      ...(backup.series === "" || backup.series === (copy?.origin ?? backup.series)
        ? []
        : [
            asWarning(
              "chosen-copy",
              "This backup is of another series than the current data, so older writes may be lost too.",
            ),
          ]),
    ],
    dependsOn: [isLost, hasData, copy?.origin],
    loss: {
      name: volume,
      text: `The current data of ${volume}${where}, with everything written since ${sinceText(backup.createdAtMs, client)}. It goes to the trash, from which "tsswarm trash restore" brings it back.`,
    },
  };
}

function describe({ createdAtMs, id, sizeBytes }: ListedBackup): string {
  return `backup ${shortBackupId(id)} of ${printUtc(createdAtMs)} (${printDecimalBytes(sizeBytes)})`;
}
