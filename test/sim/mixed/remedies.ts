// Follows the managers' advice where a volume is meant to wait for an operator. Anywhere else, that is a violation.

import type { ReadTx } from "../../../manager/persistence/store/tx.ts";
import { isLost } from "../../../manager/mechanisms/volumes/backups/restores.ts";
import { FELL_SILENT } from "../../../manager/mechanisms/volumes/backups/restore-install.ts";
import { copyId, isHome } from "../../../manager/mechanisms/volumes/copies.ts";
import { relativesOf } from "../../../manager/mechanisms/volumes/epochs/blocked.ts";
import { activationErrorOf } from "../../../manager/mechanisms/volumes/epochs/jobs.ts";
import { adviceFor } from "../../../manager/mechanisms/volumes/remedies/remedies.ts";
import { preconditionError } from "../../../proto/base/errors.ts";
import { VolumeRestore_Phase } from "../../../proto/gen/backups.ts";
import { VolumeDisk_State } from "../../../proto/gen/volumes.ts";
import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { recoveryOf } from "../../../proto/model/recovery.ts";
import { restoreHoldOf } from "../../../proto/model/restore.ts";
import { awaitsActivation, epochOf } from "../../../proto/model/volume/epoch.ts";
import { isBeforeCommit } from "../../../proto/model/volume/move.ts";
import { LOCAL } from "../../support/clusters/network-control.ts";
import type { Feature, World } from "./feature.ts";
import { VOLUMES } from "./stack.ts";

const PAIR = VOLUMES.slice(1);

export function remedies({ checks, fail, nodes, trace }: World): Feature {
  let isStateRestored = false;
  /** As of the previous commit, the node that has both volumes. */
  let commonNodeId: string | undefined;
  /** By ID of a restore, whether it may separate them: it has --node, or began while their node was down. */
  const isSeparating = new Map<string, boolean>();
  /** While no service has the volumes, any restore or move may. */
  const maySeparate = (view: ReadTx, { activation }: NormalizedVolumeCopy): boolean => {
    const id = activation?.stagedId ?? "";
    return (
      isSeparating.get(id) === true || (view.volumeRestores.get(id) ?? view.volumeMoves.get(id))?.services.length === 0
    );
  };
  return {
    restored: () => {
      isStateRestored = true;
    },
    look: (view) => {
      const homes = homesOf(view);
      const isDown = homes.some(({ nodeId }) => isLost(view, nodeId));
      for (const { id, nodeId, volume: name } of view.volumeRestores.all())
        if (!isSeparating.has(id)) isSeparating.set(id, isDown || checks.chosenCopyIds.has(copyId({ name, nodeId })));
      const [left, ...others] = homes.filter(({ nodeId }) => nodeId !== commonNodeId);
      if (
        commonNodeId !== undefined &&
        left !== undefined &&
        others.length === 0 &&
        !isStateRestored &&
        !maySeparate(view, left)
      )
        fail(`volume ${left.name} goes to ${left.nodeId} without the other volume of its task`);
      const isCommon = homes[0]?.nodeId === homes[1]?.nodeId;
      // A move that would reunite them can be undone until it is activated.
      if (!isCommon || commonNodeId !== undefined || !homes.some(awaitsActivation))
        commonNodeId = isCommon ? homes[0]?.nodeId : undefined;
    },
    repair: async ({ control, store }) => {
      const view = store.view();
      // A restored state still activates the target of a move that was undone after the backup.
      for (const target of isStateRestored ? view.volumes.all().filter(awaitsActivation) : []) {
        const { name } = target;
        const source = view.volumes.byName(name).find(({ disk }) => disk?.state === VolumeDisk_State.SEALED);
        if (source === undefined || activationErrorOf(view, target) !== "the staged copy does not exist") continue;
        const advice = adviceFor(view, target);
        if (!advice.includes(`volume use ${name} ${source.hostname}`)) fail(`no way back to the source: ${advice}`);
        await control.useVolume({ name, nodeRef: source.nodeId, serviceRef: "", force: false }, LOCAL);
      }
      const active =
        restoreHoldOf(view) ??
        view.nodes.all().find(({ id, volumesUnreported }) => volumesUnreported && nodes.has(id)) ??
        view.volumeRestores.all().find(({ phase }) => phase < VolumeRestore_Phase.COMPLETE) ??
        view.volumeMoves.all().find(isBeforeCommit) ??
        view.volumes.all().find(awaitsActivation);
      if (active !== undefined) throw preconditionError(`an operation does not end: ${JSON.stringify(active)}`);
      // A recovery is not repeated on a node that was lost during the installation, and has returned without the copy.
      if (recoveryOf(view)?.volumes.some(({ message }) => message.endsWith(FELL_SILENT)) === true) {
        trace("repeat the recovery");
        await control.resumeRecovery({ skip: [] }, LOCAL);
      }
      for (const copy of isStateRestored ? view.volumes.all() : [])
        if (mayBeUnrelated(view, copy)) nodes.get(copy.nodeId)?.copies.remove(copy.name);
      // A restored state does not know whether the move that sealed a home was committed.
      // If an earlier move has retired that home, the sealed copy is a newer one.
      const sealed = view.volumes
        .all()
        .filter(isHome)
        .flatMap((home) => (home.disk?.state === VolumeDisk_State.RETIRED ? relativesOf(view, home) : [home]))
        .find(({ disk }) => disk?.state === VolumeDisk_State.SEALED);
      const [first, second] = homesOf(view);
      if (sealed !== undefined) {
        const hasSuccessor = view.volumes
          .byName(sealed.name)
          .some((copy) => copy.disk?.state === VolumeDisk_State.ACTIVE && epochOf(copy) > epochOf(sealed));
        if (!isStateRestored || hasSuccessor) fail(`the home of volume ${sealed.name} stays sealed`);
        trace(`use ${sealed.name} on ${sealed.nodeId}`);
        await control.useVolume({ name: sealed.name, nodeRef: sealed.nodeId, serviceRef: "", force: false }, LOCAL);
      } else if (first !== undefined && second !== undefined && first.nodeId !== second.nodeId) {
        nodes.get(first.nodeId)?.copies.remove(second.name);
        await control.moveVolume({ name: second.name, nodeRef: first.nodeId, fromRef: "", dryRun: false }, LOCAL);
      } else return;
      throw preconditionError("the advice about a volume does not help");
    },
  };
}

function homesOf(view: ReadTx): readonly NormalizedVolumeCopy[] {
  return PAIR.flatMap((name) => view.volumes.byName(name).find(isHome) ?? []);
}

/** A restored state retires a copy without a lineage only if it is sealed and was once the home. */
function mayBeUnrelated(view: ReadTx, copy: NormalizedVolumeCopy): boolean {
  const { disk, name, retirement, stale } = copy;
  if (retirement !== undefined || disk?.lineage !== "" || isHome(copy)) return false;
  if (stale) return disk.state === VolumeDisk_State.ACTIVE;
  return disk.state === VolumeDisk_State.SEALED && view.volumes.byName(name).some((o) => isHome(o) && epochOf(o) > 0);
}
