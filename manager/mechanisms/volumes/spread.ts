// Finds the mounts of which a service's tasks get a separate copy on each node, although a single replica would have
// one home for them.

import type { Mount } from "../../../proto/gen/specs.ts";
import { withMounts } from "../../../proto/model/image/mounted-images.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { type Constraint, parseConstraint } from "../../../proto/model/service/constraint.ts";
import { isShareable } from "../../../proto/model/volume/sharing.ts";
import { isPerSlot, isSingleCopy, isSingleReplica, storageKindOf } from "../../../proto/model/volume/storage.ts";
import { affectsPlacement, nextTaskOf, usesOf } from "./uses.ts";

export interface Spread {
  readonly mount: Mount;
  /** The name of the copies. */
  readonly name: string;
}

export function spreadsOf(service: NormalizedService): readonly Spread[] {
  const { spec } = service;
  const single = { ...spec, mode: { $case: "replicated", value: { replicas: 1 } }, autoscale: undefined } as const;
  return spec.task.container.mounts
    .filter((mount) => !isPerSlot(mount) && !affectsPlacement(spec, mount))
    .flatMap((mount) => {
      const alone = { ...service, spec: withMounts(single, [mount]) };
      return usesOf(alone, nextTaskOf(alone, 1)).map(({ name }) => ({ mount, name }));
    });
}

/** Whether a constraint names one node. A label is not enough, because another node can get it later. */
export function isPinnedByName({ task }: NormalizedServiceSpec): boolean {
  return task.placement.constraints.map(parseConstraint).some(namesNode);
}

function namesNode({ equal, subject }: Constraint): boolean {
  return equal && subject.kind === "attribute" && (subject.name === "node.id" || subject.name === "node.hostname");
}

/** Returns `Service.spreadVolumes` for a change to `spec`. */
export function spreadVolumesAfter(service: NormalizedService, spec: NormalizedServiceSpec): readonly string[] {
  const current = isPinnedByName(service.spec) ? [] : spreadsOf(service);
  const shared = isSingleReplica(service.spec) ? [] : service.spec.task.container.mounts.filter(isUndeclaredShared);
  const sources = new Set([
    ...service.spreadVolumes,
    ...shared.map(({ source }) => source),
    ...current.flatMap(({ mount }) => (mount.volumePerNode === true ? [] : mount.source)),
  ]);
  const isAlone = (mount: Mount): boolean =>
    isUndeclaredShared(mount) ? isSingleReplica(spec) : affectsPlacement(spec, mount) && !isSingleCopy(spec, mount);
  return spec.task.container.mounts
    .filter((mount) => sources.has(mount.source) && isAlone(mount))
    .map(({ source }) => source);
}

function isUndeclaredShared(mount: Mount): boolean {
  return storageKindOf(mount) === "shared" && !mount.readOnly && !isPerSlot(mount) && !isShareable(mount);
}

/**
 * Forces an update if `spec` declares a mount single-copy of which the replicas had a copy on each node. The
 * declaration alone replaces no task, so they would stay on their separate copies.
 */
export function withGatheredReplicas(service: NormalizedService, spec: NormalizedServiceSpec): NormalizedServiceSpec {
  if (isSingleReplica(spec) || isPinnedByName(service.spec)) return spec;
  const gathers = spreadsOf(service).some(({ mount }) => isSingleCopy(spec, mount));
  return gathers ? { ...spec, task: { ...spec.task, forceUpdate: service.spec.task.forceUpdate + 1 } } : spec;
}
