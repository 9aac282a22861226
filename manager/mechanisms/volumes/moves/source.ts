// Checks that a group of volumes can leave its node.

import { shortList } from "../../../../proto/base/text.ts";
import { VolumeDisk_State } from "../../../../proto/gen/volumes.ts";
import { isDown, nodeName } from "../../../../proto/model/node.ts";
import type { NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { APPLY_COMMAND, restoreHoldOf } from "../../../../proto/model/restore.ts";
import { replicasOf } from "../../../../proto/model/service/mode.ts";
import { leastAvailable } from "../../../../proto/model/service/move-plan.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { awaitsActivation, diskStateOf } from "../../../../proto/model/volume/epoch.ts";
import type { VolumeEngine } from "../../../../proto/model/volume/jobs.ts";
import { dataTitle, isOnHost } from "../../../../proto/model/volume/host-path.ts";
import { isForceDrained } from "../../placement/filters.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isAdmitted } from "../admission.ts";
import { copyId, copyOn } from "../copies.ts";
import { whyUnsupported } from "../jobs.ts";
import { VolumeNames } from "../names.ts";
import { nodeArgument } from "../remedies/options.ts";
import { adviceFor, explainBlocked, explainLost } from "../remedies/remedies.ts";
import { affectsPlacement } from "../uses.ts";
import type { MoveGroup } from "./group.ts";

/** One transaction commits all volumes of a move. */
export const GROUP_VOLUMES_MAX = 32;

export function engineOf({ disk }: NormalizedVolumeCopy): VolumeEngine {
  return (disk?.capacityBytes ?? 0) > 0 ? "btrfs" : "rsync";
}

/** Returns undefined if the volumes can move. With `maySeal`, the move's own final copy may have sealed them. */
export function whyStuck(tx: ReadTx, group: MoveGroup, maySeal = false): string | undefined {
  const { source, volumes } = group;
  const host = nodeName(source);
  if (restoreHoldOf(tx) !== undefined) return `the cluster's state is being restored: finish with ${APPLY_COMMAND}`;
  if (isDown(source)) return `node ${host} is down: bring it back`;
  if (volumes.length > GROUP_VOLUMES_MAX)
    return `${volumes.length} volumes would have to move together (${shortList(volumes, 3)}), and the maximum is ${GROUP_VOLUMES_MAX}: use fewer volumes in the services that share them`;
  const reasons = volumes.map((name) => {
    const copy = tx.volumes.get(copyId({ name, nodeId: source.id }));
    if (copy === undefined) return `node ${host} no longer has volume ${name}`;
    if (isOnHost(copy) && !copy.shared)
      return `${dataTitle(name)} on ${host} is not storage that the cluster can copy: ${adviceFor(tx, copy, { isDraining: true })}`;
    return whyUnsupported(source, engineOf(copy)) ?? whyNotCurrent(tx, copy, { host, maySeal });
  });
  return reasons.find((reason) => reason !== undefined) ?? whyPerNode(tx, group) ?? whyAlwaysNeeded(group);
}

export function whyNotCurrent(
  tx: ReadTx,
  copy: NormalizedVolumeCopy,
  { host, maySeal }: { readonly host: string; readonly maySeal: boolean },
): string | undefined {
  const where = `volume ${copy.name} on ${host}`;
  if (copy.shared) return `${where} is shared storage or belongs to a plugin, so its data is not on the node`;
  if (copy.missing) return explainLost(tx, copy);
  if (copy.stale)
    return `${where} is a stale copy: move the home instead, or first run "tsswarm volume use ${copy.name} ${nodeArgument(tx, copy)}"`;
  const state = diskStateOf(copy);
  if (awaitsActivation(copy) || (maySeal && state === VolumeDisk_State.SEALED)) return undefined;
  if (state === VolumeDisk_State.SEALED)
    return `${where} was locked by an earlier move: unlock it with "tsswarm volume use ${copy.name} ${nodeArgument(tx, copy)}"`;
  return explainBlocked(tx, copy);
}

/** A service with a copy on each node would lose the source's, or could start on it during the final copy. */
export function whyPerNode(tx: ReadTx, { source, volumes }: MoveGroup): string | undefined {
  const usersOf = (name: string): readonly string[] =>
    new VolumeNames(tx, (service) =>
      meetsPlacement(source, service.spec.task.placement) && isAdmitted(tx, service, copyOn(tx, source, name))
        ? service.spec.task.container.mounts.filter((mount) => !affectsPlacement(service.spec, mount))
        : [],
    ).on(source)(name);
  const name = volumes.find((each) => usersOf(each).length > 0);
  if (name === undefined) return undefined;
  return `service ${usersOf(name).join(", ")} has its own copy of volume ${name} on every node, because it is global, has several replicas or names the volume after the node: only volumes of single replicas, slots and jobs can move`;
}

function whyAlwaysNeeded({ members, source }: MoveGroup): string | undefined {
  if (isForceDrained(source)) return undefined;
  const needed = members.find(({ service: { spec } }) => {
    const replicas = replicasOf(spec) ?? 0;
    const stopped = members.filter(({ service }) => service.spec === spec).length;
    return replicas > 0 && spec.minAvailable !== undefined && replicas - stopped < leastAvailable(spec);
  });
  if (needed === undefined) return undefined;
  const { spec } = needed.service;
  const { name } = spec;
  const left = Math.max(0, (replicasOf(spec) ?? 0) - members.filter(({ service }) => service.spec === spec).length);
  return `a move stops a task of service ${name}, which its --min-available forbids: lower it with "tsswarm service update --min-available ${left} ${name}"`;
}
