// Determines which copies of its volumes hold a task's data. Read-only.

import type { NormalizedService, NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { wantsToRun } from "../../../proto/model/task/state.ts";
import {
  dataSourceOf,
  hasSingleCopy,
  isSingleCopy,
  isSingleReplica,
  volumePolicyOf,
} from "../../../proto/model/volume/storage.ts";
import { isHostPath, isOnHost } from "../../../proto/model/volume/host-path.ts";
import { liveServiceNamed } from "../../persistence/store/lookups.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { copyOn, isHome, isHomeInUse } from "./copies.ts";
import { whyBlocked } from "./epochs/blocked.ts";
import { rivalsOf } from "./epochs/conflicts.ts";
import { externalCopiesFor } from "./external.ts";
import { resumingNodeOf } from "./moves/holds.ts";
import { awaitsReboot } from "./reboot-hold.ts";
import { rejoinedCopyOf } from "./rejoined.ts";
import { hasVolumeReplicas } from "./replicas/desired.ts";
import { type VolumeTask, type VolumeUse, hasStarted, usesOf } from "./uses.ts";
import { writersOf } from "./host-paths/last-task.ts";
import { localCopiesFor, nestedHomeOf, servedCopiesFor } from "./host-paths/requirements.ts";

export interface Requirement {
  readonly name: string;
  /** Never empty. Any of them is acceptable unless the requirement is ambiguous. */
  readonly copies: readonly NormalizedVolumeCopy[];
  /** Several copies have data and any may be the newest, so an operator must choose. */
  readonly isAmbiguous: boolean;
}

/** Returns one requirement for each volume whose existing copies restrict the task's placement. */
export function requirementsOf(tx: ReadTx, service: NormalizedService, task: VolumeTask): readonly Requirement[] {
  return usesOf(service, task).flatMap((use) => {
    const own = use.isOwner ? ownHomeOf(tx, { service, task }, use.name) : homeOfRun(tx, service, use.name);
    const found = own === undefined ? requirementWithoutHome(tx, { service, task }, use) : [anyOf(use, [own])];
    return found
      .map((requirement) => withCopiesInUse(tx, service, requirement))
      .map((requirement) => (prefersWaiting(tx, service) ? withRivals(tx, requirement) : requirement));
  });
}

export function storedHomeOf(tx: ReadTx, { spec }: NormalizedService, name: string): NormalizedVolumeCopy | undefined {
  return tx.volumes.byName(name).find(({ homeOf }) => homeOf.includes(spec.name));
}

/** A one-off command works on the data of its service, although other services may have their homes elsewhere. */
function homeOfRun(tx: ReadTx, { spec }: NormalizedService, name: string): NormalizedVolumeCopy | undefined {
  const service = spec.task.oneOff && tx.services.get(spec.task.oneOff.serviceId);
  return service && storedHomeOf(tx, service, name);
}

/** A one-off command avoids the copies that its service's replicas have left behind. */
export function withCopiesInUse(tx: ReadTx, { spec }: NormalizedService, requirement: Requirement): Requirement {
  const { oneOff } = spec.task;
  if (oneOff === undefined || requirement.copies.some((copy) => copy.shared || isHome(copy))) return requirement;
  const tasks = tx.tasks.byService(oneOff.serviceId).filter(({ desiredState }) => wantsToRun(desiredState));
  const copies = requirement.copies.filter((copy) => tasks.some(({ nodeId }) => nodeId === copy.nodeId));
  return copies.length === 0 ? requirement : { ...requirement, copies };
}

/** The stored home or, until one is stored, the copy on which the slot last ran. */
export function ownHomeOf(
  tx: ReadTx,
  { service, task }: { readonly service: NormalizedService; readonly task: VolumeTask },
  name: string,
): NormalizedVolumeCopy | undefined {
  const stored = storedHomeOf(tx, service, name);
  if (stored !== undefined || usesSingleCopy(service, name)) return stored;
  const ofSlot = tx.tasks
    .bySlot({ serviceId: service.id, slot: task.slot, nodeId: "" })
    .filter((each) => hasStarted(each) && usesOf(service, each).some((use) => use.name === name));
  // The last replica may have had another slot than the one that scaling up fills.
  const isOfAnySlot = ofSlot.length === 0 && isHostPath(name) && isSingleReplica(service.spec);
  const last = (isOfAnySlot ? writersOf(tx, service, name) : ofSlot)
    .toSorted((a, b) => a.generation - b.generation)
    .at(-1);
  const node = last === undefined ? undefined : tx.nodes.get(last.nodeId);
  const copy = node === undefined ? undefined : copyOn(tx, node, name);
  return copy === undefined || copy.stale || copy.shared ? undefined : { ...copy, hasData: true };
}

function requirementWithoutHome(
  tx: ReadTx,
  { service, task }: { readonly service: NormalizedService; readonly task: VolumeTask },
  use: VolumeUse,
): readonly Requirement[] {
  const isPath = isHostPath(use.name);
  const served = isPath ? servedCopiesFor(tx, service, use.name) : [];
  if (served.length > 0) return [anyOf(use, served)];
  const nested = isPath && use.isOwner ? nestedHomeOf(tx, service, use.name) : undefined;
  if (nested !== undefined) return [{ name: nested.name, copies: [nested], isAmbiguous: false }];
  const known = isPath ? localCopiesFor(tx, service, use.name) : tx.volumes.byName(use.name);
  const all = known.filter((copy) => !isKeptApart(tx, service, copy)).sort((a, b) => (a.id < b.id ? -1 : 1));
  const allowed = all.filter(({ nodeId }) => mayRunOn(tx, service, nodeId));
  if (allowed.some(isHome)) return [amongHomes(tx, use, allowed.filter(isHome))];
  // All homes are on nodes that this service may not use. If another service can still run on its home, the constraints
  // are taken to keep the two apart, each on its own copy. Otherwise, as after that service was removed, the data
  // belongs to this one.
  const homes = all.filter(isHome);
  const isApart = homes.some(({ homeOf, nodeId }) =>
    homeOf.flatMap((name) => liveServiceNamed(tx, name) ?? []).some((other) => mayRunOn(tx, other, nodeId)),
  );
  const binding = use.isOwner ? homes : homes.filter((home) => isHomeInUse(tx, home));
  if (binding.length > 0 && (!isApart || usesSingleCopy(service, use.name))) return [amongHomes(tx, use, binding)];
  if (!use.isOwner) {
    const followed = all.filter(({ nodeId }) => nodeId === resumingNodeOf(tx, service, use.name));
    if (followed.length > 0) return [anyOf(use, followed)];
    if (!prefersWaiting(tx, service)) return [];
  }
  const external = externalCopiesFor(tx, { service, task }, use.name);
  if (external.length > 0) return [anyOf(use, external)];
  const shared = allowed.filter((copy) => copy.shared);
  if (shared.length > 0) return use.isOwner ? [anyOf(use, shared)] : [];
  const filled = all.filter((copy) => copy.hasData && !copy.stale && !copy.shared && !rejoinedCopyOf(tx, copy));
  // Whoever wrote the data, a task that cannot reach it waits rather than starting empty.
  const found = prefersWaiting(tx, service) ? filled : filled.filter((copy) => allowed.includes(copy));
  const usable = found.filter((copy) => whyBlocked(tx, copy) === undefined);
  const reachable = usable.filter((copy) => allowed.includes(copy));
  if (reachable.length > 0) return [{ ...anyOf(use, reachable), isAmbiguous: use.isOwner && reachable.length > 1 }];
  if (found.length > 0) return [anyOf(use, usable.length > 0 ? usable : found)];
  // Any other node would create a plain volume of that name instead.
  const devices = use.isOwner && !isPath ? allowed.filter((copy) => isOnHost(copy) && !copy.stale) : [];
  return devices.length === 0 ? [] : [anyOf(use, devices)];
}

/** Whether the copy is the home of other services on a node that this one may not use, and a mount is per-node. */
function isKeptApart(tx: ReadTx, service: NormalizedService, copy: NormalizedVolumeCopy): boolean {
  if (copy.homeOf.includes(service.spec.name) || !isHomeInUse(tx, copy) || mayRunOn(tx, service, copy.nodeId))
    return false;
  return [service, ...copy.homeOf.flatMap((name) => liveServiceNamed(tx, name) ?? [])].some(({ spec }) =>
    spec.task.container.mounts.some(({ source, volumePerNode }) => source === copy.name && volumePerNode === true),
  );
}

/** The service's own policy, unless its data's node reboots. A move can also make it wait for a while. */
export function prefersWaiting(tx: ReadTx, service: NormalizedService): boolean {
  if (hasSingleCopy(service.spec)) return true;
  return (
    volumePolicyOf(tx.clusters.all()[0], service.spec) === "wait" ||
    hasVolumeReplicas(tx, service) ||
    awaitsReboot(tx, service)
  );
}

function usesSingleCopy({ spec }: NormalizedService, name: string): boolean {
  return spec.task.container.mounts.some((mount) => dataSourceOf(mount) === name && isSingleCopy(spec, mount));
}

function withRivals(tx: ReadTx, requirement: Requirement): Requirement {
  const { copies } = requirement;
  const rivals = copies.filter(isHome).flatMap((home) => rivalsOf(tx, home));
  if (rivals.length === 0) return requirement;
  return { ...requirement, copies: [...new Set([...copies, ...rivals])], isAmbiguous: true };
}

/** Prefers homes that are in use. Among several unused ones, there is no way to tell which has the newest data. */
function amongHomes(tx: ReadTx, use: VolumeUse, homes: readonly NormalizedVolumeCopy[]): Requirement {
  const inUse = homes.filter((home) => isHomeInUse(tx, home));
  if (inUse.length > 0) return anyOf(use, inUse);
  return { name: use.name, copies: homes, isAmbiguous: use.isOwner && homes.length > 1 };
}

function mayRunOn(tx: ReadTx, { spec }: NormalizedService, nodeId: string): boolean {
  const node = tx.nodes.get(nodeId);
  return node !== undefined && meetsPlacement(node, spec.task.placement);
}

function anyOf({ name }: VolumeUse, copies: readonly NormalizedVolumeCopy[]): Requirement {
  return { name, copies, isAmbiguous: false };
}

/** Whether the node has a usable copy for each requirement. */
export function satisfies(requirements: readonly Requirement[], nodeId: string): boolean {
  return requirements.every(({ copies }) => copies.some((copy) => copy.nodeId === nodeId && !copy.missing));
}

/**
 * Whether the task is on another node than the data of a single-copy volume. That can happen to replicas that started
 * before their mount became single-copy.
 */
export function missesSingleCopy(
  tx: ReadTx,
  { service, task }: { readonly service: NormalizedService; readonly task: VolumeTask & { readonly nodeId: string } },
  name: string,
): boolean {
  if (!usesSingleCopy(service, name) || isSingleReplica(service.spec)) return false;
  const requirements = requirementsOf(tx, service, task).filter((each) => each.name === name);
  return !satisfies(requirements, task.nodeId);
}

/** Whether the task is on the home of one of its volumes. */
export function isHomeNodeOf(
  tx: ReadTx,
  service: NormalizedService,
  task: VolumeTask & { readonly nodeId: string },
): boolean {
  return usesOf(service, task).some(({ name }) => storedHomeOf(tx, service, name)?.nodeId === task.nodeId);
}
