// Decides whether a service may claim an existing volume, for example as its home. A deployer's mount names the stack
// that the volume must belong to, and a node rejects the mount if the volume's label differs. If the node has not
// reported that label, the leader cannot compare it, so the mount counts only once the node is known to have accepted
// it.

import type { Mount } from "../../../proto/gen/specs.ts";
import type {
  NormalizedNode,
  NormalizedService,
  NormalizedTask,
  NormalizedVolumeCopy,
} from "../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isTemplate } from "../../../proto/model/task/template.ts";
import { mountSourceForSlot } from "../../../proto/model/volume/storage.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isHomeInUse } from "./copies.ts";
import { VolumeNames } from "./names.ts";
import { servicesOn } from "./replicas/desired.ts";
import { hasStarted, homedMounts } from "./uses.ts";

/**
 * Whether the node is known to accept the service's mounts of this copy. One that does not exist yet gets their label.
 */
export function isAdmitted(tx: ReadTx, service: NormalizedService, copy: NormalizedVolumeCopy): boolean {
  const stack = mountsOf(service, copy).find(({ volumeStack }) => volumeStack !== undefined)?.volumeStack;
  if (stack === undefined || tx.volumes.get(copy.id) === undefined) return true;
  if (copy.stack !== undefined) return copy.stack === stack;
  if (copy.homeOf.includes(service.spec.name)) return true;
  const isHomeOfStack = servicesOn(tx, copy)
    .flatMap((other) => mountsOf(other, copy))
    .some(({ volumeLabels, volumeStack = volumeLabels[STACK_LABEL] }) => volumeStack === stack);
  const hasMounted = (task: NormalizedTask): boolean =>
    task.nodeId === copy.nodeId &&
    hasStarted(task) &&
    task.spec.container.mounts.some((mount) => mountSourceForSlot(mount, task) === copy.name);
  return isHomeOfStack || tx.tasks.byService(service.id).some(hasMounted);
}

/** Whether the volume is known to be someone else's, and the service is admitted to none of its copies. */
export function isForeignTo(tx: ReadTx, service: NormalizedService, name: string): boolean {
  const copies = tx.volumes.byName(name);
  const isTaken = (copy: NormalizedVolumeCopy): boolean => copy.stack !== undefined || isHomeInUse(tx, copy);
  return copies.some(isTaken) && !copies.some((copy) => isAdmitted(tx, service, copy));
}

/** The names of the services that would get the node's copy of the volume as their home. */
export function claimantsOf(tx: ReadTx, node: NormalizedNode, name: string): readonly string[] {
  return new VolumeNames(tx, (service) => (isForeignTo(tx, service, name) ? [] : homedMounts(service))).on(node)(name);
}

/** The service's mounts with the copy's name. Without one, returns all templated mounts, since any may expand to it. */
function mountsOf({ spec }: NormalizedService, { name }: NormalizedVolumeCopy): readonly Mount[] {
  const { mounts } = spec.task.container;
  const exact = mounts.filter(({ source }) => source === name);
  return exact.length > 0 ? exact : mounts.filter(({ source }) => isTemplate(source));
}
