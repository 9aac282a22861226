// Finds the volumes that belong to stacks, on all nodes, in the managers' records.

import { printDuration } from "../../../proto/base/units.ts";
import { type ListStackVolumesResponse, StackVolume, type StackVolumesRequest } from "../../../proto/gen/volumes.ts";
import type { NormalizedVolumeCopy } from "../../../proto/model/objects.ts";
import { specStillNeeded } from "../../../proto/model/service/working-spec.ts";
import { isPrimary } from "../../../proto/model/volume/replica-health.ts";
import { sizeOption, withGrowthLimit } from "../../../proto/model/volume/sized.ts";
import { paginate } from "../../../proto/rpc/pages.ts";
import { isOnHost } from "../../../proto/model/volume/host-path.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { existingCopies } from "../../mechanisms/volumes/existing.ts";
import { VolumeNames, plannedServices } from "../../mechanisms/volumes/names.ts";
import { desiredOptionsOf } from "../../mechanisms/volumes/replicas/desired.ts";
import { compareText } from "../../../proto/base/text.ts";

export interface VolumeSelection extends StackVolumesRequest {
  /** Absent for callers with full access. */
  readonly ownedIn?: (view: ReadTx) => (copy: NormalizedVolumeCopy) => boolean;
}

/** A record from before 0.4.0 lacks the label until its node reports again, so it is selected by name. */
export function stackCopies(
  view: ReadTx,
  { anyOwner, name, ownedIn, stack }: VolumeSelection,
): readonly NormalizedVolumeCopy[] {
  if (anyOwner === true && ownedIn === undefined) return existingCopies(view, name);
  return existingCopies(view, name)
    .filter((copy) => !copy.shared && !isOnHost(copy) && copy.stack !== "")
    .filter(
      (copy) => stack === "" || (copy.stack === undefined ? copy.name.startsWith(`${stack}_`) : copy.stack === stack),
    )
    .filter(ownedIn?.(view) ?? (() => true));
}

/** Returns a function that names the services which mount the copies, or which a deploy or an update may give them. */
export function usersIn(view: ReadTx): (copies: readonly NormalizedVolumeCopy[]) => readonly string[] {
  const names = new VolumeNames(
    view,
    (service) => [service.spec, specStillNeeded(service)].flatMap((spec) => spec?.task.container.mounts ?? []),
    plannedServices(view),
  );
  const byNode = new Map(view.nodes.all().map((node) => [node.id, names.on(node)]));
  return (copies) => [...new Set(copies.flatMap(({ name, nodeId }) => byNode.get(nodeId)?.(name) ?? []))];
}

export function* listStackVolumes(view: ReadTx, selection: VolumeSelection): Generator<ListStackVolumesResponse> {
  const usersOf = usersIn(view);
  const all = [...Map.groupBy(stackCopies(view, selection), ({ name }) => name)].map(([name, copies]) => {
    const copy = copies.find(isPrimary) ?? copies[0];
    const sized = copy?.disk?.capacityBytes ? desiredOptionsOf(view, copy) : undefined;
    const options = sized && {
      ...withGrowthLimit({ size: sizeOption(sized.capacityBytes) }, copy?.disk?.growthLimitBytes ?? 0),
      ...(sized.replicas > 1 && {
        replicas: String(sized.replicas),
        "replica-interval": printDuration(sized.replicaIntervalMs),
      }),
    };
    const { createdAtMs = 0, stack = "" } = copy ?? {};
    return { name, stack, createdAtMs, options: options ?? {}, users: usersOf(copies) };
  });
  all.sort((a, b) => compareText(a.name, b.name));
  for (const volumes of paginate<StackVolume>(all, StackVolume)) yield { volumes };
}
