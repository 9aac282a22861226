// Adds up the sizes of a deployer's volumes: the copies that exist, and those that services and restores will create.

import { sum } from "../../../../proto/base/arrays.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec, NormalizedVolumeCopy } from "../../../../proto/model/objects.ts";
import { meetsPlacement } from "../../../../proto/model/service/placement.ts";
import { ownsStack } from "../../../../proto/model/users/permissions.ts";
import { leastSizeBytes } from "../../../../proto/model/volume/auto-size.ts";
import { isPrimary } from "../../../../proto/model/volume/replica-health.ts";
import { type SizedOptions, sizedOptions, sizedOptionsOf } from "../../../../proto/model/volume/sized.ts";
import { mountSourceForSlot } from "../../../../proto/model/volume/storage.ts";
import { stackCopies } from "../../stacks/volumes.ts";
import { liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isPlain } from "../../../mechanisms/volumes/conversion/jobs.ts";
import { isHome } from "../../../mechanisms/volumes/copies.ts";
import { ANY_SLOT, joiningSlot } from "../../../mechanisms/volumes/names.ts";
import { affectsPlacement } from "../../../mechanisms/volumes/uses.ts";
import { type QuotaScope, peakTasks, slotCount } from "./scope.ts";

/** Further slots are counted as if their volumes did not exist yet. */
const SLOTS_NAMED_MAX = 256;

/** A volume that must exist on `count` of these nodes, apart from its replicas. */
export interface Demand extends Pick<SizedOptions, "capacityBytes" | "replicas"> {
  readonly name: string;
  readonly nodeIds: readonly string[];
  readonly count: number;
}

export function demandsOf(view: ReadTx, spec: NormalizedServiceSpec): readonly Demand[] {
  const scratch = (spec.task.oneOff?.scratch?.copies ?? []).map(({ sizeBytes, stagedId }) => {
    return { name: `${spec.name}/${stagedId}`, capacityBytes: sizeBytes, replicas: 1, nodeIds: [], count: 1 };
  });
  return [...scratch, ...mountDemandsOf(view, spec)];
}

function mountDemandsOf(view: ReadTx, spec: NormalizedServiceSpec): readonly Demand[] {
  return spec.task.container.mounts.flatMap((mount) => {
    const options = firstOptionsOf(mount);
    if (options === undefined) return [];
    const serviceId = liveServiceNamed(view, spec.name)?.id ?? spec.name;
    const nameOf = (slot: number): string =>
      mountSourceForSlot(mount, { serviceId, serviceName: spec.name, serviceLabels: spec.labels, slot });
    const nodeIds = view.nodes.all().flatMap((node) => (meetsPlacement(node, spec.task.placement) ? node.id : []));
    const count = affectsPlacement(spec, mount) ? 1 : Math.min(peakTasks(view, spec), nodeIds.length || 1);
    const slots = slotCount(spec, mount);
    const names = Array.from({ length: Math.min(slots, SLOTS_NAMED_MAX) }, (_, index) => nameOf(index + 1));
    // The volumes of slots that were scaled away still follow the mount's options.
    const parts = nameOf(Number(ANY_SLOT)).split(ANY_SLOT);
    const homes = view.volumes.byServiceName(spec.name).filter(({ name }) => joiningSlot(name, parts) !== undefined);
    return [
      ...names.map((name) => ({ ...options, name, nodeIds, count })),
      ...homes.map(({ name }) => ({ ...options, name, nodeIds, count: 0 })),
      { ...options, name: `${spec.name}/${mount.source}`, nodeIds: [], count: slots - names.length },
    ];
  });
}

/** A deployer's volume that grows by itself starts with the least size that holds its seed. */
function firstOptionsOf(mount: Mount): SizedOptions | undefined {
  const options = sizedOptionsOf(mount);
  if (options?.growthLimitBytes === undefined) return options;
  const seededBytes = Math.min(options.growthLimitBytes, leastSizeBytes(mount.volumeSeed?.files?.sizeBytes ?? 0));
  return { ...options, capacityBytes: Math.max(options.capacityBytes, seededBytes) };
}

/** The plain copies whose data a conversion would have to hold. */
export function unconvertedCopies(view: ReadTx, name: string): readonly NormalizedVolumeCopy[] {
  const copies = view.volumes.byName(name).filter((copy) => !copy.stale);
  const homes = copies.filter(isHome);
  return (homes.length > 0 ? homes : copies).filter(isPlain);
}

/** Includes the restores in progress. */
export function volumeBytes(scope: QuotaScope, requested: readonly Demand[]): number {
  const restores = scope.view.volumeJobs.all().flatMap(({ nodeId, volume, work }) => {
    const isOwn = work?.$case === "restore" && ownsStack(scope.user, work.value.stack);
    const options = isOwn ? sizedOptions(work.value.options) : undefined;
    return options === undefined ? [] : { ...options, name: volume, nodeIds: [nodeId], count: 1 };
  });
  const demands = Map.groupBy([...restores, ...requested], ({ name }) => name);
  const copies = Map.groupBy(ownCopies(scope), ({ name }) => name);
  const names = new Set([...demands.keys(), ...copies.keys()]);
  return sum([...names].map((name) => bytesOf(copies.get(name) ?? [], demands.get(name) ?? [])));
}

/** If a record lacks the label, the name decides. */
export function ownCopies({ names, user, view }: QuotaScope): readonly NormalizedVolumeCopy[] {
  return stackCopies(view, { name: "", stack: "" }).filter(({ name, stack }) =>
    ownsStack(user, stack ?? names.stackOf(name)),
  );
}

function bytesOf(copies: readonly NormalizedVolumeCopy[], demands: readonly Demand[]): number {
  const disks = copies.flatMap(({ disk }) => disk ?? []);
  const primaries = copies.filter(isPrimary);
  const nodes = new Set(primaries.map(({ nodeId }) => nodeId));
  // Counts the copies for which no node meets the constraints yet.
  let unplaced = 0;
  for (const { count, nodeIds } of demands.toSorted((a, b) => a.nodeIds.length - b.nodeIds.length)) {
    const preferred = nodeIds.toSorted((a, b) => Number(nodes.has(b)) - Number(nodes.has(a)));
    for (const id of preferred.slice(0, count)) nodes.add(id);
    unplaced = Math.max(unplaced, count - nodeIds.length);
  }
  const homes = Math.max(nodes.size, unplaced);
  // The largest of the stored and requested values counts, because once no service uses a volume, it returns to the
  // replicas that it was created with.
  const most = (key: "capacityBytes" | "replicas"): number =>
    [...disks, ...demands].reduce((max, each) => Math.max(max, each[key]), 0);
  return most("capacityBytes") * Math.max(homes * most("replicas"), homes + copies.length - primaries.length);
}
