// A stack among the cluster's other services, and the data that their specs write to.

import { isWithin } from "../../../../proto/base/path.ts";
import { Mount_Type } from "../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { peakReplicas } from "../../../../proto/model/service/autoscale.ts";
import { isJob } from "../../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { isPerSlot, storageKindOf } from "../../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import type { Write } from "../../../mechanisms/volumes/shared-data.ts";
import { keysOf } from "../../../mechanisms/volumes/writers.ts";

/** The slots for which a per-slot mount is expanded. A few suffice, because equal templates collide in the first. */
const SLOTS_MAX = 20;

export interface Neighbors {
  readonly view: ReadTx;
  readonly stack: string;
  /** The stack has an expiry, or is getting one. */
  readonly isPreview: boolean;
  /** The stack's services before the change. */
  readonly own: readonly NormalizedServiceSpec[];
  /** All other services, and those that deploys in progress will write. */
  readonly others: readonly NormalizedServiceSpec[];
}

/** A cache. Each write of a stack's service needs the accesses of all other services, and a spec never changes. */
const ACCESSES = new WeakMap<NormalizedServiceSpec, readonly Write[]>();

/** Unlike `writesOf`, it includes readers, jobs and services that are scaled to 0. */
export function accessesOf(spec: NormalizedServiceSpec): readonly Write[] {
  const known = ACCESSES.get(spec);
  if (known !== undefined) return known;
  const accesses = expandedMounts(spec);
  ACCESSES.set(spec, accesses);
  return accesses;
}

/** The writable ones, at any scale. Jobs are meant to work on other services' data. */
export function writableMountsOf(spec: NormalizedServiceSpec | undefined): readonly Write[] {
  return spec === undefined || isJob(spec) ? [] : accessesOf(spec).filter(({ mount }) => !mount.readOnly);
}

function expandedMounts(spec: NormalizedServiceSpec): readonly Write[] {
  const service = { serviceId: spec.name, serviceName: spec.name, serviceLabels: spec.labels };
  const slots = Math.min(SLOTS_MAX, Math.max(1, peakReplicas(spec) ?? 1));
  return spec.task.container.mounts
    .filter((mount) => storageKindOf(mount) !== "none")
    .flatMap((mount) =>
      Array.from({ length: isPerSlot(mount) ? slots : 1 }, (_, index) => keysOf(mount, { ...service, slot: index + 1 }))
        .flat()
        // A template that depends on the node is not expanded.
        .map((key) => ({ key: key.replaceAll(/\.Service\.(Name|ID)/g, spec.name), mount, spec })),
    );
}

/** The accesses that go beyond those of the stack's current services. */
export function addedAccesses({ own }: Neighbors, specs: readonly NormalizedServiceSpec[]): readonly Write[] {
  const had = Map.groupBy(own.flatMap(accessesOf), ({ key }) => key);
  return specs
    .flatMap(accessesOf)
    .filter(({ key, mount }) => !(had.get(key) ?? []).some((each) => mount.readOnly || !each.mount.readOnly));
}

/** Whether both write to paths, and the first is the second or below it. */
export function writesWithin(inner: Write, outer: Write): boolean {
  const isToPath = ({ key, mount }: Write): boolean => !mount.readOnly && key.includes("/");
  return isToPath(outer) && isToPath(inner) && isWithin(inner.key, outer.key);
}

/** Stack files, Docker's too, put the stack's label on every volume that is not `external`. */
export function isOwnVolume({ mount, spec }: Write): boolean {
  return mount.type === Mount_Type.VOLUME && mount.volumeLabels[STACK_LABEL] === spec.labels[STACK_LABEL];
}

export function ownerTitle({ labels, name }: NormalizedServiceSpec): string {
  return STACK_LABEL in labels ? `stack ${labels[STACK_LABEL]}` : `service ${name}`;
}
