// Lists a stack's directory volumes, and replaces one. That is a restore whose source is a seed instead of a backup.

import { invalid, notFound, preconditionError } from "../../../proto/base/errors.ts";
import { ListedBackup, type RestoreVolumeResponse } from "../../../proto/gen/backup-control.ts";
import type { DirectoryVolume, ReplaceVolumeRequest } from "../../../proto/gen/volumes.ts";
import { newId } from "../../../proto/model/ids.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { beginVolumeRestore } from "../../mechanisms/volumes/backups/begin-restore.ts";
import { currentCopies } from "../../mechanisms/volumes/backups/source.ts";
import { isHome } from "../../mechanisms/volumes/copies.ts";
import { nodesOf } from "../../mechanisms/volumes/obstacle.ts";
import { checkSeed } from "../../mechanisms/validation/mounts.ts";
import type { BackupDeps } from "./types.ts";

export function directoryVolumes({ backupAccess }: BackupDeps, view: ReadTx, stack: string): DirectoryVolume[] {
  const stackOf = backupAccess?.stacksOf(view);
  const copies = view.volumes.all().filter((copy) => copy.stack === stack && copy.directory !== undefined);
  return [...new Set(copies.map(({ name }) => name))].sort().flatMap((name) => {
    const current = currentCopies(view, name);
    if (current.length === 0 || (stackOf !== undefined && stackOf(name, stack) !== stack)) return [];
    // A copy that is being activated has not been reported yet, so the one that it replaces stands in.
    const candidates = current.some(({ activation }) => activation) ? [...current, ...copies] : current;
    const directory = candidates.find((copy) => copy.name === name && copies.includes(copy))?.directory;
    return directory === undefined ? [] : { name, ...directory };
  });
}

export function replaceVolume(deps: BackupDeps, tx: WriteTx, request: ReplaceVolumeRequest): RestoreVolumeResponse {
  const { backupAccess, random } = deps;
  const { seed, volume } = request;
  backupAccess?.requireVolume(tx, volume);
  checkVolumeName(volume);
  if (seed?.files === undefined) throw invalid(`replacing volume ${volume} needs project files`);
  checkSeed({ path: "seed", value: seed });
  const { stack } = seed.files;
  const copies = currentCopies(tx, volume);
  const [copy] = copies;
  if (copy?.directory === undefined || copy.stack !== stack)
    throw notFound(`stack ${stack} has no directory volume ${volume}`);
  if (copies.length > 1) {
    // Per-node copies have no home, so none can be chosen.
    const fix = copies.some(isHome)
      ? 'choose one with "tsswarm volume use"'
      : `to delete what the services have written and fill every copy again, run "tsswarm down", "tsswarm volume rm --cluster ${volume}" and "tsswarm up"`;
    throw preconditionError(`${nodesOf(tx, copies)} each have their own volume ${volume}: ${fix}`);
  }
  const node = tx.nodes.get(copy.nodeId);
  if (node === undefined)
    throw preconditionError(
      `the node of volume ${volume} was removed: to start again from the directory, run "tsswarm volume forget ${volume}"`,
    );
  return beginVolumeRestore(tx, {
    backup: ListedBackup.create({ volume, stack }),
    seed,
    volume,
    node,
    overwrite: true,
    stop: true,
    newId: () => newId(random),
    limits: backupAccess?.limits,
    authorize: backupAccess?.requireRestore,
  });
}
