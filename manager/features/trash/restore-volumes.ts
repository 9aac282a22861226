// Begins the restores of volumes from the trash, each on the node that has its data.

import { SwarmError, preconditionError } from "../../../proto/base/errors.ts";
import { ListedBackup } from "../../../proto/gen/backup-control.ts";
import type { RestoreTrashResponse } from "../../../proto/gen/trash-control.ts";
import { Remover_Role as Role } from "../../../proto/gen/trashed-volumes.ts";
import { newId } from "../../../proto/model/ids.ts";
import { shortTrashId } from "../../../proto/model/trash.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import { type VolumeItem, isVolumeItem, restoreFrom } from "../../mechanisms/trash/items.ts";
import { type BegunRestore, beginVolumeRestore } from "../../mechanisms/volumes/backups/begin-restore.ts";
import { hostOf, isHome } from "../../mechanisms/volumes/copies.ts";
import { currentCopies } from "../../mechanisms/volumes/backups/source.ts";
import { ownersOf } from "../../mechanisms/volumes/backups/users.ts";
import type { WriteTx } from "../../persistence/store/tx.ts";
import { type Row, isReachable, roleOf } from "./rows.ts";
import type { TrashDeps } from "./types.ts";

type Deps = Pick<TrashDeps, "backupAccess" | "random">;
export type BegunVolumes = Pick<RestoreTrashResponse, "restores" | "warnings">;

interface Request {
  readonly rows: readonly Row[];
  /** Empty or absent means each volume's own name. */
  readonly target?: string;
  readonly overwrite?: boolean;
  readonly stop?: boolean;
}

/** `rows` are newest first. */
export function newestPerVolume(rows: readonly Row[]): readonly Row[] {
  return [...Map.groupBy(rows, ([{ name }]) => name).values()].flatMap((each) => each.slice(0, 1));
}

/** The restores form a group, so none is installed unless all are ready. */
export function beginTrashedVolumes(deps: Deps, tx: WriteTx, request: Request): BegunVolumes {
  const plans = request.rows.map((row) => ({ row, items: sourcesOf(tx, row) }));
  const groupId = plans.flatMap(({ items }) => items).length > 1 ? newId(deps.random) : "";
  const begun = plans.flatMap(({ items, row }) => {
    const volume = request.target || row[0].name;
    deps.backupAccess?.requireVolume(tx, volume);
    checkVolumeName(volume);
    if (request.overwrite !== true) checkNameFree(tx, row, volume);
    exemptFromExpiry(tx, row[0].stack, volume);
    const restores = items.map((item) => beginOne(deps, tx, { ...request, item, volume, groupId }));
    for (const replica of storedItems(tx, row).filter((item) => roleOf(item) === Role.REPLICA)) {
      const value = { ...replica.content.value, supersededBy: restores[0]?.restore.id ?? "" };
      if (items.every((item) => roleOf(item) === Role.CURRENT))
        tx.trashItems.update({ ...replica, content: { $case: "volume", value } });
    }
    return restores;
  });
  return { restores: begun.map(({ restore }) => restore), warnings: begun.flatMap(({ warnings }) => warnings) };
}

/** A stack that was created with an expiry deletes its volumes for good, which must not reach one from the trash. */
function exemptFromExpiry(tx: WriteTx, stack: string, volume: string): void {
  const stacks = new Set([stack, ...ownersOf(tx, volume).map(({ mount }) => mount.volumeStack ?? "")]);
  for (const expiry of [...stacks].flatMap((name) => tx.expirations.byStack(name)))
    if (expiry.sinceMs !== 0 && !expiry.externalVolumes.includes(volume))
      tx.expirations.update({ ...expiry, externalVolumes: [...expiry.externalVolumes, volume] });
}

function storedItems(tx: WriteTx, row: Row): readonly VolumeItem[] {
  return row.flatMap(({ id }) => tx.trashItems.get(id) ?? []).filter(isVolumeItem);
}

/** Every current copy, since each node's has its own data. If there is none, the row's first copy. */
function sourcesOf(tx: WriteTx, row: Row): readonly VolumeItem[] {
  const [{ name }] = row;
  const stored = storedItems(tx, row).filter(({ isPurging }) => !isPurging);
  if (stored.length < row.length) throw preconditionError(`volume ${name} has just left the trash`);
  const current = stored.filter((item) => roleOf(item) === Role.CURRENT);
  // A node that restarted during a restore may have added the same data twice. The later entry is complete.
  const perNode = new Map(current.map((item) => [item.content.value.nodeId, item]));
  const sources = perNode.size > 0 ? [...perNode.values()] : stored.slice(0, 1);
  for (const item of sources) {
    const host = hostOf(tx, item.content.value);
    const restore = restoreFrom(tx, item);
    if (restore !== undefined)
      throw preconditionError(
        `volume ${name} is already being restored as ${restore.volume}: see "tsswarm operation ls"`,
      );
    if (!isReachable(tx, item))
      throw preconditionError(
        `volume ${name} is in the trash of node ${host}, which is down: try again when it is back`,
      );
  }
  return sources;
}

/** Even an empty volume has taken the name, because a service may be about to write to it. */
function checkNameFree(tx: WriteTx, [{ id }]: Row, volume: string): void {
  const taken = currentCopies(tx, volume).find(
    (copy) => (copy.reported || isHome(copy)) && !copy.missing && tx.nodes.get(copy.nodeId) !== undefined,
  );
  if (taken === undefined) return;
  const ref = shortTrashId(id);
  throw new SwarmError(
    "AlreadyExists",
    `volume ${volume} already exists on ${hostOf(tx, taken)}: restore under another name with "tsswarm trash restore ${ref} --as NAME", or move the current data to the trash with "tsswarm volume restore ${volume} --trash ${ref} --overwrite --stop"`,
  );
}

function beginOne(
  { backupAccess, random }: Deps,
  tx: WriteTx,
  request: Request & { readonly item: VolumeItem; readonly volume: string; readonly groupId: string },
): BegunRestore {
  const { groupId, item, overwrite = false, stop = false, volume } = request;
  const { capacityBytes, entryId, nodeId, sizeBytes = 0 } = item.content.value;
  return beginVolumeRestore(tx, {
    backup: ListedBackup.create({ id: item.id, volume: item.name, stack: item.stack, capacityBytes, sizeBytes }),
    source: { nodeId, data: { $case: "trashEntryId", value: entryId } },
    node: tx.nodes.get(nodeId),
    volume,
    overwrite,
    stop,
    groupId,
    newId: () => newId(random),
    limits: backupAccess?.limits,
    authorize: backupAccess?.requireRestore,
  });
}
