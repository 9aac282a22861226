// Begins the restore of a volume. The restore pass does the rest, so it continues without the caller.

import { exhausted, notFound, preconditionError } from "../../../../proto/base/errors.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import type { ListedBackup } from "../../../../proto/gen/backup-control.ts";
import { VolumeRestore } from "../../../../proto/gen/backups.ts";
import type { Mount, MountedImage } from "../../../../proto/gen/specs.ts";
import { type RestoreSource, RestoreWork } from "../../../../proto/gen/volume-jobs.ts";
import type { NodeNeeds } from "../../../../proto/gen/volumes.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedTask } from "../../../../proto/model/objects.ts";
import { STACK_LABEL, withMeta } from "../../../../proto/model/service/stack.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { isFromTrash, restoreSourceFlag } from "../../../../proto/model/volume/restore-source.ts";
import { sizedOptionsOf } from "../../../../proto/model/volume/sized.ts";
import type { NewId } from "../../passes/pass.ts";
import type { ReadTx, WriteTx } from "../../../persistence/store/tx.ts";
import { checkTrashRoom } from "../../trash/items.ts";
import { requireTrash } from "../../trash/nodes.ts";
import { copyOn } from "../copies.ts";
import { createJob } from "../jobs.ts";
import { noDestinationText } from "./jobs.ts";
import { whyNotStoppable } from "./restore-stop.ts";
import { type RestoreTarget, restoreTargetOf } from "./restore-target.ts";
import { type Replacement, tasksInTheWay, whyNotReplaceable } from "./restores.ts";
import { currentCopies } from "./source.ts";
import { ownersOf } from "./users.ts";
import { SWITCHING, checkVolumeStart } from "../operations/sources.ts";
import { restoredLabels } from "../../../../proto/model/volume/directory.ts";

/** Includes those that ended in the last hour. */
const RESTORES_MAX = 1_000;

export type AuthorizedRestore = Replacement & Pick<VolumeRestore, "source"> & { readonly stack: string };

export interface NewRestore {
  readonly backup: ListedBackup;
  /** Project files to restore instead. `backup` then names only the volume and its stack. */
  readonly seed?: MountedImage;
  /** A snapshot or trash entry to restore instead. `backup` then names only the volume, its stack and its capacity. */
  readonly source?: RestoreSource;
  /** The backup holds earlier data of the volume's current copy. */
  readonly keepsHistory?: boolean;
  /** For `--data-from`, whose services may not exist yet: what its plan decided. `backup.stack` is the target. */
  readonly fill?: {
    readonly deploymentId: string;
    readonly author: string;
    readonly byDeployer: boolean;
    readonly mount: Mount;
    readonly target: RestoreTarget;
  };
  /** The volume to write. */
  readonly volume: string;
  readonly newId: NewId;
  readonly node?: NormalizedNode | undefined;
  readonly overwrite?: boolean;
  /** For a deployer: restricts the nodes. */
  readonly limits?: NodeNeeds | undefined;
  /** For a deployer: checks their quota, and may return options that replace those of the volume's mount. */
  readonly restoreOptions?:
    | ((view: ReadTx, restore: NewRestore, mount: Mount | undefined) => Mount["volumeOptions"] | undefined)
    | undefined;
  /** As in VolumeRestore. */
  readonly stop?: boolean;
  readonly groupId?: string;
  /** For a deployer: throws unless the restore is allowed. The node then also checks the volume's stack. */
  readonly authorize?: ((view: ReadTx, restore: AuthorizedRestore) => void) | undefined;
}

export interface BegunRestore {
  readonly restore: VolumeRestore;
  readonly backup: ListedBackup;
  readonly warnings: readonly WarningText[];
}

/** Writes the restore and its job, or throws a SwarmError before it writes anything. */
export function beginVolumeRestore(tx: WriteTx, request: NewRestore): BegunRestore {
  const { authorize, backup, groupId = "", newId, overwrite = false, seed, source, stop = false, volume } = request;
  const { destination: destinationName, id: snapshotId } = backup;
  // The copies that several nodes had of one volume are restored as a group, which was checked for its first.
  const isFurtherCopy = groupId !== "" && tx.volumeRestores.byVolume(volume).some((each) => each.groupId === groupId);
  if (!isFurtherCopy) checkVolumeStart(tx, { kind: "restore", volume, overrides: overwrite ? SWITCHING : [] });
  if (tx.volumeRestores.count() >= RESTORES_MAX) throw exhausted("too many volumes were restored in the last hour");
  const [destination] = tx.backupDestinations.byName(destinationName);
  if ((destination ?? seed ?? source) === undefined) throw notFound(noDestinationText(destinationName));
  const { fill } = request;
  const mounts = fill ? [fill.mount] : ownersOf(tx, volume).map((owner) => owner.mount);
  const sized = mounts.find((mount) => sizedOptionsOf(mount) !== undefined);
  const mount = sized ?? mounts[0];
  const options = request.restoreOptions?.(tx, request, mount) ?? sized?.volumeOptions;
  const { needs, node, services, warnings } =
    fill?.target ??
    restoreTargetOf(tx, {
      name: volume,
      source: backup.volume,
      limits: request.limits,
      node: request.node,
      isSized: options !== undefined || backup.capacityBytes > 0,
      needsRestic: (seed ?? source) === undefined,
      from: source,
    });
  const tasks = tasksInTheWay(tx, { volume, services, nodeId: node.id });
  const users = [...services, ...tasks.map(({ serviceName }) => serviceName)];
  authorize?.(tx, { volume, services: users, nodeId: node.id, stack: backup.stack, source });
  const replaced = copyOn(tx, node, volume);
  if (overwrite && replaced.hasData) checkTrashRoom(tx, replaced.stack ?? "");
  if (overwrite && authorize !== undefined) requireTrash(tx, replaced);
  const id = newId();
  const restore = withMeta(
    VolumeRestore.create({
      id,
      volume,
      nodeId: node.id,
      hostname: nodeName(node),
      destinationName,
      snapshotId,
      overwrite,
      stop,
      groupId,
      services,
      needs,
      source,
      deploymentId: fill?.deploymentId,
      author: fill?.author ?? tx.author,
      ...((authorize !== undefined || fill?.byDeployer === true) && { byDeployer: true }),
      phaseAtMs: tx.atMs,
    }),
  );
  const refusal =
    whyNotReplaceable(tx, { ...restore, overwrite: true }) ??
    tasks.flatMap((task) => whyInTheWay(tx, task, request) ?? [])[0] ??
    whyNotReplaceable(tx, restore);
  if (refusal !== undefined) throw preconditionError(refusal);
  const stack = (authorize ?? fill) === undefined ? "" : backup.stack;
  const label = stack === "" ? mount?.volumeStack : stack;
  const isCurrent = currentCopies(tx, volume).some((copy) => copy.nodeId === node.id && copy.stack === backup.stack);
  const keepsHistory = request.keepsHistory === true && isCurrent;
  const value = RestoreWork.create({
    snapshotId,
    overwrite,
    stack,
    stagedId: id,
    destinationId: destination?.id ?? "",
    seed,
    source,
    keepsHistory: keepsHistory || undefined,
    isFromOtherStack: fill && true,
    options: options ?? {},
    labels: { ...restoredLabels(mount, tx.atMs), ...(label === undefined ? {} : { [STACK_LABEL]: label }) },
  });
  tx.volumeRestores.create(restore);
  const peerNodeId = source === undefined || source.nodeId === node.id ? "" : source.nodeId;
  createJob(tx, { id: newId(), ownerId: id, volume, nodeId: node.id, peerNodeId, work: { $case: "restore", value } });
  return { restore, backup, warnings };
}

function whyInTheWay(
  tx: WriteTx,
  task: NormalizedTask,
  { backup, node, source, stop, volume }: NewRestore,
): string | undefined {
  const inUse = `task ${taskName(task)} uses volume ${volume}`;
  const obstacle = whyNotStoppable(tx, task);
  if (obstacle !== undefined) return `${inUse}: ${obstacle}`;
  if (stop === true) return undefined;
  const names = backup.volume === volume ? volume : `${backup.volume} --as ${volume}`;
  const onNode = node === undefined || isFromTrash({ source }) ? "" : ` --node ${node.id}`;
  const choices = `${restoreSourceFlag({ snapshotId: backup.id, source })}${onNode}`;
  return `${inUse}: to stop it, replace its data and start it again, run "tsswarm volume restore ${names} ${choices} --overwrite --stop", or restore to another volume with --as`;
}
