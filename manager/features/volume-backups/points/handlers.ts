// Lists the snapshots of a volume on all nodes, and starts its restore to an earlier time.

import { defined } from "../../../../proto/base/assert.ts";
import { notFound, preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { RestoreVolumeResponse } from "../../../../proto/gen/backup-control.ts";
import type { ListVolumeHistoryResponse, RestoreVolumeAtRequest } from "../../../../proto/gen/volume-history.ts";
import { newId } from "../../../../proto/model/ids.ts";
import { checkVolumeName } from "../../../../proto/model/volume/volume.ts";
import { findNode } from "../../../lifecycle/nodes/nodes.ts";
import { beginVolumeRestore } from "../../../mechanisms/volumes/backups/begin-restore.ts";
import { type PointDeps, chooseRestorePoint, noSnapshotsText } from "./choose.ts";
import { historiesOf, selectedCopies } from "./snapshots.ts";
import { pointsTogether } from "./together.ts";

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
  // Only the node's report tells whether a new volume has a size.
  if (histories.length === 0 && homes.some(({ reported }) => !reported))
    throw preconditionError(`volume ${volume} is new, and its node has yet to report it: try again in a few seconds`);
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
  const point = await chooseRestorePoint(deps, { volume, at, destination, nodeId }, signal);
  const isInPlace = target === volume;
  const isNamed = at?.time?.$case === "snapshotId";
  const points =
    isInPlace && !request.alone ? await pointsTogether(deps, { volume, nodeId, point, isNamed }, signal) : [point];
  const overwrite = isInPlace || request.overwrite;
  const groupId = points.length > 1 ? newId(deps.random) : "";
  const [own, ...others] = await store.update((tx) =>
    points.map(({ backup, source }, index) => {
      const name = index === 0 ? target : backup.volume;
      const begun = beginVolumeRestore(tx, {
        backup,
        ...(source && { source }),
        volume: name,
        overwrite,
        stop: overwrite || request.stop,
        keepsHistory: isInPlace,
        groupId,
        node: nodeId === undefined ? undefined : findNode(tx, nodeId),
        newId: () => newId(deps.random),
        limits: backupAccess?.limits,
        restoreOptions: backupAccess?.restoreOptions,
        authorize: backupAccess?.requireRestore,
      });
      return { ...begun, volume: name, skipped: "", error: "" };
    }),
  );
  const { backup, restore, warnings } = defined(own, "the volume's own restore");
  return { backup, restore, warnings, others };
}
