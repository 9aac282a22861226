// `volume restore --all` and `--stack`: starts a restore for each volume that has a backup. A volume that cannot be
// restored holds back only the other volumes of its task.

import { isSwarmError, notFound, preconditionError } from "../../../proto/base/errors.ts";
import {
  type ListedBackup,
  type RestoreVolumesRequest,
  type RestoreVolumesResponse,
  VolumeRestoreStart,
} from "../../../proto/gen/backup-control.ts";
import { newId } from "../../../proto/model/ids.ts";
import { mountedBy } from "../../../proto/model/volume/storage.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { beginVolumeRestore } from "../../mechanisms/volumes/backups/begin-restore.ts";
import { activeVolumeRestoreOf, isLost } from "../../mechanisms/volumes/backups/restores.ts";
import { currentCopies } from "../../mechanisms/volumes/backups/source.ts";
import { ownersOf } from "../../mechanisms/volumes/backups/users.ts";
import { hostOf } from "../../mechanisms/volumes/copies.ts";
import { nextTaskOf } from "../../mechanisms/volumes/uses.ts";
import { newestBackup, requireChosen } from "./choose.ts";
import { findBackups } from "./list.ts";
import type { BackupDeps } from "./types.ts";

const VOLUMES_MAX = 500;

interface Selection extends RestoreVolumesRequest {
  /** By volume, newest first. */
  readonly backups: ReadonlyMap<string, readonly ListedBackup[]>;
  /** Whether the destinations have a backup by this cluster. If not, it is being built from another's backups. */
  readonly hasOwn: boolean;
}

export async function restoreVolumes(
  deps: BackupDeps,
  request: RestoreVolumesRequest,
  signal: AbortSignal,
): Promise<RestoreVolumesResponse> {
  const { destination, stack } = request;
  const listing = await findBackups(deps, { destination }, signal);
  const [gap] = [...listing.errors, ...listing.warnings];
  if (gap !== undefined)
    throw preconditionError(`${gap}; choose another destination with --from, or restore the volumes by name`);
  const matching = listing.backups.filter((each) => each.volume !== "" && (stack === "" || each.stack === stack));
  const backups = Map.groupBy(matching, ({ volume }) => volume);
  if (backups.size === 0)
    throw notFound(
      `no volume ${stack === "" ? "" : `of stack ${JSON.stringify(stack.slice(0, 80))} `}has a backup: "tsswarm volume backups" lists them all`,
    );
  if (backups.size > VOLUMES_MAX)
    throw preconditionError(`more than ${VOLUMES_MAX} volumes have backups: restore them by stack or by name`);
  const view = deps.store.view();
  const selection = { ...request, backups, hasOwn: matching.some((each) => isByCluster(view, each)) };
  const volumes: VolumeRestoreStart[] = [];
  for (const group of groupsOf(view, [...backups.keys()].sort()))
    volumes.push(...(await deps.store.update((tx) => beginGroup(deps, tx, { ...selection, group }))));
  return { volumes };
}

/** Joins the volumes that a task mounts together. */
function groupsOf(view: ReadTx, names: readonly string[]): readonly (readonly string[])[] {
  let groups = names.map((name) => [name]);
  for (const { service, slot } of names.flatMap((name) => ownersOf(view, name))) {
    const mounted = mountedBy(nextTaskOf(service, slot));
    const joined = groups.filter((group) => group.some((name) => mounted.includes(name)));
    groups = [...groups.filter((group) => !joined.includes(group)), joined.flat()];
  }
  return groups;
}

function beginGroup(
  { backupAccess, random }: BackupDeps,
  tx: WriteTx,
  selection: Selection & { readonly group: readonly string[] },
): readonly VolumeRestoreStart[] {
  const { backups, group, overwrite, stop } = selection;
  const groupId = group.length > 1 ? newId(random) : "";
  const access = {
    limits: backupAccess?.limits,
    restoreOptions: backupAccess?.restoreOptions,
    authorize: backupAccess?.requireRestore,
  };
  const begin = (volume: string): VolumeRestoreStart => {
    // The name comes from the repository.
    checkVolumeName(volume);
    const restore = activeVolumeRestoreOf(tx, volume);
    const skipped = restore === undefined ? whySkipped(tx, selection, volume) : "";
    if (skipped !== undefined) return VolumeRestoreStart.create({ volume, skipped, restore });
    const { backup, warnings } = requireChosen(newestBackup(tx, backups.get(volume) ?? [], { volume }));
    const begun = beginVolumeRestore(tx, {
      ...access,
      backup,
      volume,
      overwrite,
      stop,
      groupId,
      newId: () => newId(random),
    });
    return { ...begun, volume, warnings: [...warnings, ...begun.warnings], skipped: "", error: "" };
  };
  try {
    return tx.nested(() => group.map(begin));
  } catch (error) {
    if (!isSwarmError(error)) throw error;
    return group.map((volume) => VolumeRestoreStart.create({ volume, error: error.message }));
  }
}

function whySkipped(tx: ReadTx, { backups, hasOwn, overwrite }: Selection, volume: string): string | undefined {
  const isForeign = hasOwn && backups.get(volume)?.some((each) => isByCluster(tx, each)) !== true;
  if (isForeign) return "only another cluster has backed it up; restore it by name if you need it";
  const intact = currentCopies(tx, volume).find((copy) => copy.hasData && !copy.missing && !isLost(tx, copy.nodeId));
  if (overwrite || intact === undefined) return undefined;
  return `it has data on ${hostOf(tx, intact)}; add --overwrite to replace it`;
}

function isByCluster(view: ReadTx, { clusterId }: ListedBackup): boolean {
  return view.clusters.get(clusterId) !== undefined;
}
