// Lists a stack's directory volumes, and replaces one. That is a restore whose source is a seed instead of a backup.

import { invalid, notFound, preconditionError } from "../../../proto/base/errors.ts";
import { ListedBackup, type RestoreVolumeResponse } from "../../../proto/gen/backup-control.ts";
import type {
  DirectoryVolume,
  ListDirectoryVolumesResponse,
  ReplaceVolumeRequest,
} from "../../../proto/gen/volumes.ts";
import { newId } from "../../../proto/model/ids.ts";
import { checkVolumeName } from "../../../proto/model/volume/volume.ts";
import type { ReadTx, WriteTx } from "../../persistence/store/tx.ts";
import { beginVolumeRestore } from "../../mechanisms/volumes/backups/begin-restore.ts";
import { currentCopies } from "../../mechanisms/volumes/backups/source.ts";
import { isHome } from "../../mechanisms/volumes/copies.ts";
import { nodesOf } from "../../mechanisms/volumes/obstacle.ts";
import { nextChangeMs } from "../../mechanisms/volumes/sent-files.ts";
import { checkSeed } from "../../mechanisms/validation/mounts.ts";
import type { BackupDeps } from "./types.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { removedSpecs } from "../../lifecycle/services/data-changes.ts";
import { deployedServices } from "../../persistence/store/lookups.ts";

export function directoryVolumes({ backupAccess }: BackupDeps, view: ReadTx, stack: string): DirectoryVolume[] {
  const stackOf = backupAccess?.stacksOf(view);
  const copies = view.volumes.all().filter((copy) => copy.stack === stack && copy.directory !== undefined);
  return [...new Set(copies.map(({ name }) => name))].sort().flatMap((name) => {
    const current = currentCopies(view, name);
    if (current.length === 0 || (stackOf !== undefined && stackOf(name, stack) !== stack)) return [];
    // A copy that is being activated has not been reported yet, so the one that it replaces stands in.
    const candidates = current.some(({ activation }) => activation) ? [...current, ...copies] : current;
    const directory = candidates.find((copy) => copy.name === name && copies.includes(copy))?.directory;
    const nodeIds = current.map(({ nodeId }) => nodeId);
    return directory === undefined ? [] : { name, path: directory.path, content: directory.content, nodeIds };
  });
}

/** What the stack's earlier deploys mean for the next one. `volumes` are those that the caller may see. */
export function earlierChoices(
  { clock }: BackupDeps,
  view: ReadTx,
  { stack, volumes }: { readonly stack: string; readonly volumes: readonly string[] },
): Pick<ListDirectoryVolumesResponse, "kept" | "nextChangeMs"> {
  const live = deployedServices(view).flatMap(({ spec }) => (spec.labels[STACK_LABEL] === stack ? spec : []));
  const mounts = (live.length > 0 ? live : removedSpecs(view, stack))
    .flatMap(({ task }) => task.container.mounts)
    .filter(({ source }) => volumes.includes(source));
  return {
    kept: Object.fromEntries(mounts.flatMap(({ keptPaths, source }) => (keptPaths ? [[source, keptPaths]] : []))),
    nextChangeMs: nextChangeMs(view, { mounts, volumes, nowMs: clock.now() }),
  };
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
  const begun = beginVolumeRestore(tx, {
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
  return { ...begun, others: [] };
}
