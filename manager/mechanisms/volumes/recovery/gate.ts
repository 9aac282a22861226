// Decides which tasks must not start during a recovery or its rehearsal, whatever their volume policy.

import { RecoveredVolume_State as State, type RecoveredVolume } from "../../../../proto/gen/recovery.ts";
import { type Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { isAwaited, isRehearsal, recoveryOf } from "../../../../proto/model/recovery.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import { dataMountsOf, mountSourceForSlot, storageKindOf } from "../../../../proto/model/volume/storage.ts";
import type { Obstacle } from "../../../../proto/model/volume/wait.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { type VolumeTask, affectsPlacement } from "../uses.ts";
import { isPresent, isUnplanned } from "./step.ts";

export interface RecoveryWait extends Obstacle {
  readonly needsOperator: boolean;
}

/** Undefined if the task may start. */
export function awaitedRecovery(tx: ReadTx, task: NormalizedTask): RecoveryWait | undefined {
  const external = isRehearsal(tx) ? dataMountsOf(task.spec.container.mounts).find(isExternal) : undefined;
  if (external !== undefined) {
    const reason = `a rehearsal does not write to volume ${external.source}, whose storage the real cluster may be using`;
    return { reason, needsOperator: true };
  }
  const awaited = recoveryOf(tx)?.volumes.filter((each) => isAwaited(each) && needs(tx, task, each)) ?? [];
  const failed = awaited.find(({ state }) => state === State.FAILED);
  // The volume's own message is left out, because it may quote a node's error, and viewers can read a task's error.
  if (failed !== undefined)
    return {
      reason: `volume ${failed.name} was not recovered: "tsswarm system restore --rebuild" tries again or says why`,
      needsOperator: true,
      isLasting: true,
    };
  return awaited[0] && { reason: `it is waiting for the recovery of volume ${awaited[0].name}`, needsOperator: false };
}

/** A name that depends on the node is compared by the text before and after its placeholders. */
export function mayMount(task: VolumeTask, mount: Mount, name: string): boolean {
  if (storageKindOf(mount) !== "local") return false;
  const source = mountSourceForSlot(mount, task);
  if (!isTemplate(source)) return source === name;
  return name.startsWith(source.split("{{")[0] ?? "") && name.endsWith(source.split("}}").at(-1) ?? "");
}

function needs(tx: ReadTx, task: NormalizedTask, volume: RecoveredVolume): boolean {
  const { hostname, name, services } = volume;
  const mounts = task.spec.container.mounts.filter((mount) => mayMount(task, mount, name));
  if (mounts.length === 0) return false;
  if (hostname === "") return true;
  // Only the task of a global service has its node already.
  const node = tx.nodes.get(task.nodeId);
  if (node !== undefined) {
    const isThere = tx.volumes.byName(name).some((copy) => copy.nodeId === node.id && isPresent(tx, copy));
    return node.description.hostname === hostname || (isUnplanned(volume) && !isThere);
  }
  // Replicas with a copy on each node may still have a home from when the service had one replica. That home does not
  // show that their data is there, so it is not checked.
  const spec = tx.services.get(task.serviceId)?.spec;
  if (isUnplanned(volume) && spec !== undefined && !mounts.some((mount) => affectsPlacement(spec, mount))) return true;
  const hasOwnCopy = tx.volumes.byName(name).some(({ homeOf }) => homeOf.includes(task.serviceName));
  return !hasOwnCopy || services.includes(task.serviceName);
}

function isExternal(mount: Mount): boolean {
  return storageKindOf(mount) === "shared" || (mount.type === Mount_Type.VOLUME && storageKindOf(mount) === "host");
}
