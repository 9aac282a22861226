// Lists the snapshots of a volume on all nodes, and starts its restore to an earlier time.

import { notFound, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { RestoreVolumeResponse } from "../../../../proto/gen/backup-control.ts";
import type { ListVolumeHistoryResponse, RestoreVolumeAtRequest } from "../../../../proto/gen/volume-history.ts";
import { newId } from "../../../../proto/model/ids.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import { sizedOptionsOf } from "../../../../proto/model/volume/sized.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import { findNode } from "../../../lifecycle/nodes/nodes.ts";
import { beginVolumeRestore } from "../../../mechanisms/volumes/backups/begin-restore.ts";
import { ownersOf } from "../../../mechanisms/volumes/backups/users.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type PointDeps, chooseRestorePoint, noSnapshotsText } from "./choose.ts";
import { historiesOf, selectedCopies } from "./snapshots.ts";

export async function listVolumeHistory(
  deps: PointDeps,
  volume: string,
  signal: AbortSignal,
): Promise<ListVolumeHistoryResponse> {
  const view = deps.store.view();
  const stack = deps.backupAccess?.requireVolume(view, volume);
  checkVolumeName(volume);
  const homes = selectedCopies(view, { volume, stack });
  const backups = `"tsswarm volume backups ${volume}"`;
  if (homes.length === 0) throw notFound(`no node has volume ${volume}: see "tsswarm trash ls" and ${backups}`);
  const histories = (await Promise.all(homes.map((home) => historiesOf(deps, { view, home }, signal)))).flat();
  if (histories.length === 0)
    throw preconditionError(`${noSnapshotsText(volume)}; ${backups} lists what it can be restored from`);
  const all = histories
    .filter(({ copy }) => copy.stack === (stack ?? copy.stack))
    .flatMap(({ snapshots }) => snapshots);
  return {
    snapshots: all
      .map((each) => (stack === undefined ? each : { ...each, path: "" }))
      .sort((a, b) => a.createdAtMs - b.createdAtMs),
    warnings: histories.flatMap(({ problem }) =>
      problem === undefined ? [] : asWarning("node-not-listed", `${problem}, so its snapshots are not listed`),
    ),
  };
}

/** What it replaces goes to the trash, so the volume itself is overwritten without being asked to. */
export async function restoreVolumeAt(
  deps: PointDeps,
  request: RestoreVolumeAtRequest,
  signal: AbortSignal,
): Promise<RestoreVolumeResponse> {
  const { backupAccess, store } = deps;
  const { at, destination, nodeRef, volume } = request;
  const target = request.target || volume;
  for (const name of [volume, target]) {
    backupAccess?.requireVolume(store.view(), name);
    checkVolumeName(name);
  }
  const nodeId = nodeRef === "" ? undefined : findNode(store.view(), nodeRef).id;
  const { backup, source } = await chooseRestorePoint(deps, { volume, at, destination, nodeId }, signal);
  const overwrite = target === volume || request.overwrite;
  const begun = await store.update((tx) =>
    beginVolumeRestore(tx, {
      backup,
      ...(source && { source }),
      volume: target,
      overwrite,
      stop: overwrite || request.stop,
      keepsHistory: target === volume,
      node: nodeId === undefined ? undefined : findNode(tx, nodeId),
      newId: () => newId(deps.random),
      limits: backupAccess?.limits,
      restoreOptions: backupAccess?.restoreOptions,
      authorize: backupAccess?.requireRestore,
    }),
  );
  const others = target === volume ? volumesWrittenWith(store.view(), volume) : [];
  if (others.length === 0) return begun;
  const time = source === undefined ? "TIME" : backup.id;
  const commands = others.map((name) => `"tsswarm volume restore ${name} --at ${time}"`).join(" and ");
  const text = `The service that uses volume ${volume} also writes to ${others.join(", ")}, which this does not restore. If they must match, as a database and its log do, scale the service to 0, repeat this restore, and run ${commands}.`;
  return { ...begun, warnings: [...begun.warnings, asWarning("volume-restored-alone", text)] };
}

/** The other volumes with a size that the volume's services write to. */
function volumesWrittenWith(view: ReadTx, volume: string): readonly string[] {
  const names = ownersOf(view, volume)
    .filter(({ mount }) => !mount.readOnly)
    .flatMap(({ service }) => service.spec.task.container.mounts)
    .filter((mount) => !mount.readOnly && !isTemplate(mount.source) && sizedOptionsOf(mount) !== undefined)
    .map(({ source }) => source);
  return [...new Set(names)].filter((name) => name !== volume);
}
