// Finds the slots that belong on one node, because they share a local volume or a failover group or follow each other,
// directly or through others. Read-only.

import { followedNames } from "../../../../proto/model/service/placement.ts";
import { cached } from "../../../../proto/base/cached.ts";
import { Service } from "../../../../proto/gen/objects.ts";
import { type NormalizedService, normalizeService } from "../../../../proto/model/objects.ts";
import { type NormalizedStep, STACK_LABEL, StepState, hasEnded } from "../../../../proto/model/service/stack.ts";
import { isTemplate } from "../../../../proto/model/task/template.ts";
import { dataSourceOf, isPerSlot } from "../../../../proto/model/volume/storage.ts";
import { isHostPath } from "../../../../proto/model/volume/host-path.ts";
import { ANY_TEMPLATE } from "../../../persistence/store/kinds.ts";
import { liveService, liveServiceNamed } from "../../../persistence/store/lookups.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isForeignTo } from "../admission.ts";
import { slotOfVolume } from "../backups/users.ts";
import { type ServiceSlot, slotsOf } from "../placement/slots.ts";
import { storedHomeOf } from "../requirements.ts";
import { affectsPlacement, nextTaskOf, usesOf } from "../uses.ts";
import { groupMatesOf } from "./failover-group.ts";

/** No further links are followed once a group has this many slots. */
const GROUP_SLOTS_MAX = 200;

const servicesOfSteps = new WeakMap<NormalizedStep, NormalizedService>();

/** The services as the stack's current deployment is creating or updating them, or will. */
export function upcomingServices(tx: ReadTx, { spec }: NormalizedService): readonly NormalizedService[] {
  return tx.deployments
    .byStack(spec.labels[STACK_LABEL] ?? "")
    .flatMap((deployment) => (hasEnded(deployment) ? [] : tx.deploymentSteps.byDeployment(deployment.id)))
    .filter(
      ({ service, state }) => state === StepState.STARTED || (service !== undefined && state === StepState.WAITING),
    )
    .flatMap((step) => {
      if (step.state === StepState.STARTED) return liveService(tx, step.objectId) ?? [];
      return cached(servicesOfSteps, step, () =>
        normalizeService({ ...Service.create(), id: step.objectId || step.id, spec: step.service }),
      );
    });
}

/** Returns `first` and the slots that are linked to it, the nearest first. `upcoming` overrides the stored services. */
export function linkedSlots(
  tx: ReadTx,
  first: ServiceSlot,
  upcoming: readonly NormalizedService[] = [],
): readonly ServiceSlot[] {
  const group = new Map([[keyOf(first), first]]);
  const seen = new Set<string>();
  // A map's iteration includes the entries that are added meanwhile.
  for (const { service, slot } of group.values()) {
    if (group.size >= GROUP_SLOTS_MAX) break;
    const { name, task } = service.spec;
    const names = followedNames(name, task.placement);
    const followed = names.flatMap((each) => liveServiceNamed(tx, each) ?? []);
    const partners = [...upcoming, ...followed, ...tx.services.byFollowed(name)].filter(
      ({ spec }) => followedNames(spec.name, spec.task.placement).includes(name) || names.includes(spec.name),
    );
    const volumes = usesOf(service, nextTaskOf(service, slot)).flatMap((use) => (seen.has(use.name) ? [] : use.name));
    for (const volume of volumes) seen.add(volume);
    const sharers = volumes.flatMap((volume) => sharersOf(tx, { service, upcoming }, volume));
    const mates = groupMatesOf(tx, { service, slot }, upcoming);
    for (const other of [...partners.flatMap((each) => slotsOf(tx, each)), ...sharers, ...mates])
      if (!group.has(keyOf(other))) group.set(keyOf(other), other);
  }
  return [...group.values()].slice(0, GROUP_SLOTS_MAX);
}

/** The slots that would use the same copy of the volume as the service, including its own. */
function sharersOf(
  tx: ReadTx,
  { service, upcoming }: { readonly service: NormalizedService; readonly upcoming: readonly NormalizedService[] },
  name: string,
): readonly ServiceSlot[] {
  if (tx.volumes.byName(name).some(({ shared }) => shared) || isForeignTo(tx, service, name)) return [];
  const home = storedHomeOf(tx, service, name);
  const isApart = (other: NormalizedService): boolean =>
    (home !== undefined && (storedHomeOf(tx, other, name) ?? home) !== home) || isForeignTo(tx, other, name);
  const planned = upcoming.filter(({ spec }) =>
    spec.task.container.mounts.map(dataSourceOf).some((source) => source === name || isTemplate(source)),
  );
  const users = [...planned, ...tx.services.byVolume(name), ...tx.services.byVolume(ANY_TEMPLATE)];
  const writes = (other: NormalizedService): boolean =>
    other.spec.task.container.mounts.some((mount) => !mount.readOnly && slotOfVolume(other, mount, name) !== undefined);
  // A host path that nobody writes to, such as a configuration file, is expected on every node.
  if (isHostPath(name) && !users.some(writes)) return [];
  return users.flatMap((other) =>
    other.spec.task.container.mounts.flatMap((mount) => {
      const slot = slotOfVolume(other, mount, name);
      if (slot === undefined || !affectsPlacement(other.spec, mount) || isApart(other)) return [];
      return isPerSlot(mount) ? [{ service: other, slot }] : slotsOf(tx, other);
    }),
  );
}

function keyOf({ service, slot }: ServiceSlot): string {
  return `${service.spec.name}.${slot}`;
}
