// What an operator can do about a volume that tasks cannot reach. All advice on such a volume comes from here.
// Invariant: the advice does not depend on the time, because it is stored in tasks and alerts.

import { shellWord } from "../../../../proto/base/shell.ts";
import { NodeSpec_Availability } from "../../../../proto/gen/specs.ts";
import { VolumeDisk_State } from "../../../../proto/gen/volumes.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type { NormalizedNode, NormalizedService, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { awaitsActivation, diskStateOf, epochOf } from "../../../../proto/model/volume/epoch.ts";
import { unlockAdvice } from "../../../../proto/model/autolock/locked.ts";
import { failoverText } from "../../../../proto/model/volume/protection.ts";
import { dataTitle, isHostPath, isOnHost } from "../../../../proto/model/volume/host-path.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { hostOf, isHome, isHomeInUse } from "../copies.ts";
import { awaitsOperation, relativesOf, isOutdated, whyBlocked } from "../epochs/blocked.ts";
import { unmountedAt } from "../host-paths/path-mounts.ts";
import { hasLeft, rejoinedCopyOf } from "../rejoined.ts";
import { hasVolumeReplicas, servicesOn } from "../replicas/desired.ts";
import {
  type Remedy,
  choices,
  failovers,
  restores,
  moves,
  nodeArgument,
  nodesFor,
  hasSeveralHomes,
} from "./options.ts";

interface Situation {
  /** The service that needs the copy, possibly with a spec that is only proposed. */
  readonly service?: NormalizedService;
  /** The policy lets the tasks start without their data. */
  readonly startsEmpty?: boolean;
  /** The operator is draining the copy's node, and does not want it back. */
  readonly isDraining?: boolean;
}

/** Returns the remedies that apply, the least destructive first. */
export function remediesFor(tx: ReadTx, copy: NormalizedVolumeCopy, situation: Situation = {}): readonly Remedy[] {
  const { isDraining = false, service, startsEmpty = false } = situation;
  const isUsable = (each: NormalizedVolumeCopy): boolean => (whyLost(tx, each) ?? whyBlocked(tx, each)) === undefined;
  // The data is safe elsewhere, and this copy is only in the way.
  if (!isHome(copy) && !isUsable(copy) && relativesOf(tx, copy).some(isUsable))
    return [...choices(tx, [copy]), removal(tx, copy)];
  const nodes = nodesFor(tx, copy, service);
  const fit = tx.volumes.byName(copy.name).filter(({ nodeId }) => nodes.some(({ id }) => id === nodeId));
  if (isOnHost(copy)) return hostRemedies(tx, copy, { ...situation, nodes });
  if (isUsable(copy)) {
    const others = fit.filter(({ id }) => id !== copy.id);
    const harmless = isDraining ? [draining(tx, copy)] : withoutLoss(tx, copy, nodes);
    return [...harmless, ...choices(tx, others), ...leavingBehind(tx, service)];
  }
  if (copy.protection?.failoverAtMs !== undefined)
    return [...waiting(tx, copy), { kind: "wait", action: `wait until it ${failoverText(copy.protection)}` }];
  const rejoined = choices(tx, [rejoinedCopyOf(tx, copy) ?? []].flat());
  // After a restore of the cluster's state, homes follow only active copies (epochs/follow.ts). So a newer copy that a
  // move has sealed is offered to the operator, even if its node takes no tasks.
  const newer = tx.volumes
    .byName(copy.name)
    .filter((each) => diskStateOf(each) === VolumeDisk_State.SEALED)
    .filter((each) => epochOf(each) > epochOf(copy) && whyLost(tx, each) === undefined);
  const first = [...(rejoined.length > 0 ? rejoined : waiting(tx, copy)), ...choices(tx, newer)];
  return [
    ...first,
    ...failovers(tx, copy),
    ...restores(tx, copy, startsEmpty),
    ...choices(tx, fit).filter(({ command }) => first.every((each) => each.command !== command)),
    ...(startsEmpty ? [] : givingUp(tx, copy, service)),
  ];
}

/** The cluster cannot copy a host path or a device, and another service's copy of a path is no substitute. */
function hostRemedies(
  tx: ReadTx,
  copy: NormalizedVolumeCopy,
  {
    isDraining = false,
    nodes,
    service,
    startsEmpty = false,
  }: Situation & { readonly nodes: readonly NormalizedNode[] },
): readonly Remedy[] {
  const isLost = whyLost(tx, copy) !== undefined;
  const returning = isLost ? waiting(tx, copy) : isDraining ? [] : withoutLoss(tx, copy, nodes);
  const declaring: Remedy = {
    kind: "wait",
    action: "add the mount option shared-storage if every node has the same files there",
  };
  if (copy.shared) {
    const mounting: Remedy = { kind: "wait", action: "mount the same export of its file server on another node" };
    const isRemoved = tx.nodes.get(copy.nodeId) === undefined && !startsEmpty;
    return [...returning, mounting, declaring, ...(isRemoved ? givingUp(tx, copy, service) : [])];
  }
  const last = isLost ? (startsEmpty ? [] : givingUp(tx, copy, service)) : leavingBehind(tx, service);
  return [...returning.filter(({ kind }) => kind === "wait"), ...moves(tx, copy, nodes), declaring, ...last];
}

/** The remedies as text. For a deployer's volume, it says which of them need an admin. */
export function adviceFor(tx: ReadTx, copy: NormalizedVolumeCopy, situation: Situation = {}): string {
  const isDeployed = servicesOn(tx, copy).some(({ spec }) =>
    spec.task.container.mounts.some(({ volumeStack }) => volumeStack !== undefined),
  );
  return adviceText(
    remediesFor(tx, copy, situation).map((remedy) =>
      isDeployed && remedy.command !== undefined && remedy.isForDeployers !== true
        ? { ...remedy, action: `have an admin ${remedy.action}` }
        : remedy,
    ),
  );
}

export function adviceText(remedies: readonly Remedy[]): string {
  const texts = remedies.map(({ action, command }) => (command === undefined ? action : `${action} with "${command}"`));
  const last = texts.pop() ?? 'see "tsswarm volume ls --cluster"';
  return texts.length === 0 ? last : `${texts.join(", ")}, or ${last}`;
}

/** Says why the copy's data cannot be reached, or returns undefined. */
export function whyLost(tx: ReadTx, copy: NormalizedVolumeCopy): string | undefined {
  const node = tx.nodes.get(copy.nodeId);
  const host = hostOf(tx, copy);
  if (rejoinedCopyOf(tx, copy) !== undefined)
    return `${dataTitle(copy.name)} is on ${host}, which has joined again as a new node`;
  if (node === undefined) return `${dataTitle(copy.name)} is on ${host}, which was removed from the cluster`;
  if (isDown(node))
    return `${dataTitle(copy.name)} is on ${host}, which is ${node.status.locked === true ? "locked" : "down"}`;
  return copy.missing ? `${dataTitle(copy.name)} is missing on ${host}` : undefined;
}

/** `whyLost` with the advice. */
export function explainLost(tx: ReadTx, copy: NormalizedVolumeCopy, situation: Situation = {}): string | undefined {
  const reason = whyLost(tx, copy);
  return reason && `${reason}: ${adviceFor(tx, copy, situation)}`;
}

/**
 * `whyBlocked` with the advice, unless the copy only waits for an operation, or the advice belongs to its lost home.
 */
export function explainBlocked(tx: ReadTx, copy: NormalizedVolumeCopy): string | undefined {
  const reason = whyBlocked(tx, copy);
  const isSpare = relativesOf(tx, copy).some((other) => isHome(other) && (whyLost(tx, other) ?? whyBlocked(tx, other)));
  return reason !== undefined && !awaitsOperation(tx, copy) && (isHome(copy) || !isSpare)
    ? `${reason}: ${adviceFor(tx, copy)}`
    : reason;
}

function waiting(tx: ReadTx, copy: NormalizedVolumeCopy): readonly Remedy[] {
  const wait = (action: string): readonly Remedy[] => [{ kind: "wait", action }];
  const host = hostOf(tx, copy);
  if (hasLeft(tx, copy)) return wait(`join ${host} again if it still has the data`);
  if (tx.nodes.get(copy.nodeId)?.status.locked === true) return wait(unlockAdvice(host));
  if (isDown(tx.nodes.get(copy.nodeId))) return wait(`bring ${host} back`);
  const disk = copy.shared ? undefined : unmountedAt(tx.nodes.get(copy.nodeId), copy.name);
  if (disk !== undefined) return wait(`mount ${disk.mountPoint} on ${host}`);
  if (copy.missing) return wait(copy.shared ? `mount its file server on ${host}` : "put its directory back");
  if (awaitsActivation(copy)) return wait(`fix that on ${host}`);
  const isBehind = diskStateOf(copy) !== VolumeDisk_State.ACTIVE || isOutdated(tx, copy);
  return isBehind ? wait("bring back the node with the newer copy") : [];
}

/** For an intact copy on a node that does not take the tasks. */
function withoutLoss(tx: ReadTx, copy: NormalizedVolumeCopy, nodes: readonly NormalizedNode[]): readonly Remedy[] {
  const availability = tx.nodes.get(copy.nodeId)?.spec.availability;
  if (availability === NodeSpec_Availability.ACTIVE)
    return [{ kind: "wait", action: "change the constraints or the node's labels" }, ...moves(tx, copy, nodes)];
  const node = nodeArgument(tx, copy);
  return [
    { kind: "wait", action: "activate the node", command: `tsswarm node update --availability active ${node}` },
    ...(availability === NodeSpec_Availability.DRAIN && isHomeInUse(tx, copy)
      ? [draining(tx, copy)]
      : moves(tx, copy, nodes)),
  ];
}

function draining(tx: ReadTx, copy: NormalizedVolumeCopy): Remedy {
  return {
    kind: "move",
    action: "move the data",
    command: `tsswarm node drain --move-volumes ${nodeArgument(tx, copy)}`,
  };
}

function leavingBehind(tx: ReadTx, service: NormalizedService | undefined): readonly Remedy[] {
  if (service === undefined || hasVolumeReplicas(tx, service)) return [];
  const command = `tsswarm service update --on-volume-unavailable empty ${service.spec.name}`;
  return [{ kind: "forget", action: "leave the data behind", command, isForDeployers: true }];
}

/** Never suggests giving up the home of another service. */
function givingUp(tx: ReadTx, copy: NormalizedVolumeCopy, service: NormalizedService | undefined): readonly Remedy[] {
  const isLastOfExport = copy.fileExport !== undefined && tx.nodes.get(copy.nodeId) === undefined;
  if (!isHome(copy) && !isLastOfExport)
    return whyLost(tx, copy) === undefined ? [removal(tx, copy)] : leavingBehind(tx, service);
  if (service !== undefined && !copy.homeOf.includes(service.spec.name) && isHomeInUse(tx, copy))
    return leavingBehind(tx, service);
  const node = hasSeveralHomes(tx, copy) ? ` --node ${nodeArgument(tx, copy)}` : "";
  const action = isHostPath(copy.name) ? "start without the data" : "start on an empty volume";
  return [{ kind: "forget", action, command: `tsswarm volume forget ${shellWord(copy.name)}${node}` }];
}

export function removal(tx: ReadTx, copy: NormalizedVolumeCopy): Remedy {
  if (isHostPath(copy.name)) return { kind: "forget", action: `delete it on ${hostOf(tx, copy)}` };
  return {
    kind: "forget",
    action: `remove it on ${hostOf(tx, copy)}`,
    command: `tsswarm volume rm --local ${copy.name}`,
  };
}
