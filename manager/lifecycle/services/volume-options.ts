// Rejects driver options that an existing volume would not get. A node never changes a volume's options for a mount: it
// only converts or grows the copy that a service is bound to.

import { equalValues } from "../../../proto/base/equal.ts";
import { invalid, preconditionError } from "../../../proto/base/errors.ts";
import { parseBytes, printBytes } from "../../../proto/base/units.ts";
import { Service } from "../../../proto/gen/objects.ts";
import { type Mount, Mount_Type } from "../../../proto/gen/specs.ts";
import {
  type NormalizedService,
  type NormalizedServiceSpec,
  type NormalizedVolumeCopy,
  normalizeService,
} from "../../../proto/model/objects.ts";
import { isJob } from "../../../proto/model/service/mode.ts";
import { meetsPlacement } from "../../../proto/model/service/placement.ts";
import { isPlugin } from "../../../proto/model/volume/drivers.ts";
import { AUTO_SIZE, MAX_SIZE_OPTION, sizeOption, sizedOptionsOf } from "../../../proto/model/volume/sized.ts";
import { rejectsMount } from "../../../proto/model/volume/storage.ts";
import { withMounts } from "../../../proto/model/image/mounted-images.ts";
import type { ReadTx } from "../../persistence/store/tx.ts";
import { isPlain } from "../../mechanisms/volumes/conversion/jobs.ts";
import { convertibleUsesOf, whyNotConvertible } from "../../mechanisms/volumes/conversion/requests.ts";
import { isHome } from "../../mechanisms/volumes/copies.ts";
import { VolumeNames } from "../../mechanisms/volumes/names.ts";
import { affectsPlacement, homedMounts } from "../../mechanisms/volumes/uses.ts";
import { earlierVolumeMounts } from "./mounts.ts";
import type { ServiceStates } from "./service-states.ts";
import { checkVolumeStart } from "../../mechanisms/volumes/operations/sources.ts";

const ANOTHER = "mount a volume with another name and copy the data";

/** Throws FailedPrecondition. Options that the service already has are allowed, so that it stays changeable. */
export function checkVolumeOptions(view: ReadTx, spec: NormalizedServiceSpec, before?: NormalizedService): void {
  if (spec.task.oneOff !== undefined) return;
  const service = { ...(before ?? normalizeService(Service.create())), spec };
  for (const mount of spec.task.container.mounts) {
    const earlier = earlierVolumeMounts(mount, before?.spec);
    if (!hasLocalOptions(mount) || earlier.some((each) => equalValues(each.volumeOptions, mount.volumeOptions)))
      continue;
    checkMaxSize(mount);
    for (const use of convertibleUsesOf(view, service).filter((each) => each.mount === mount && isPlain(each.copy))) {
      checkVolumeStart(view, { kind: "conversion", volume: use.copy.name });
      const why = whyNotConvertible(view, use);
      if (why !== undefined) throw preconditionError(`${where(use.copy)} cannot be converted to a size: ${why}`);
    }
    for (const copy of copiesFor(view, service, mount)) {
      const why = whyIgnored(copy, { spec, mount, isChanged: earlier.some(hasLocalOptions) });
      if (why !== undefined) throw preconditionError(`${where(copy)} ${why}`);
    }
  }
}

/**
 * A service that only reads a volume, or uses another service's home, cannot convert it to a volume with a size. Throws
 * FailedPrecondition if it requests a size and no service converts the volume.
 */
export function checkSomeoneConverts({ after: { service, view }, before, isComplete }: ServiceStates): void {
  const isSized = (mount: Mount): boolean => sizedOptionsOf(mount) !== undefined;
  for (const mount of isComplete ? service.spec.task.container.mounts.filter(isSized) : []) {
    if (earlierVolumeMounts(mount, before.service?.spec).some(isSized) || homedMounts(service).includes(mount))
      continue;
    const users = [service, ...view.services.byVolume(mount.source).filter(({ id }) => id !== service.id)];
    const converted = users.flatMap((each) => convertibleUsesOf(view, each)).map(({ copy }) => copy.name);
    const copy = copiesFor(view, service, mount).find((each) => isPlain(each) && !converted.includes(each.name));
    if (copy !== undefined)
      throw preconditionError(
        `${where(copy)} cannot get a size from service ${service.spec.name}: add the options to the single replica that writes to it, or ${ANOTHER}`,
      );
  }
}

/** Only a request is checked, because a volume that exists can be larger than its limit. */
function checkMaxSize(mount: Mount): void {
  const text = mount.volumeOptions[MAX_SIZE_OPTION] ?? AUTO_SIZE;
  const { capacityBytes = 0 } = sizedOptionsOf(mount) ?? {};
  if (capacityBytes > 0 && text !== AUTO_SIZE && parseBytes(text) < capacityBytes)
    throw invalid(`option ${MAX_SIZE_OPTION} of volume ${mount.source} must be at least ${printBytes(capacityBytes)}`);
}

function whyIgnored(
  copy: NormalizedVolumeCopy,
  { isChanged, mount, spec }: Readonly<{ spec: NormalizedServiceSpec; mount: Mount; isChanged: boolean }>,
): string | undefined {
  const requested = sizedOptionsOf(mount);
  const { capacityBytes = 0, replicas = 0 } = copy.disk ?? {};
  // Nodes do not report the options of other storage, so only a change reveals a difference.
  if (copy.shared || copy.hostStorage !== undefined)
    return requested === undefined && !isChanged
      ? undefined
      : `already mounts other storage, and its options cannot change: use another name`;
  if (requested === undefined) return `is stored on the node, and cannot become other storage: ${ANOTHER}`;
  if (requested.capacityBytes < capacityBytes && requested.growthLimitBytes === undefined)
    return `cannot shrink from ${printBytes(capacityBytes)} to ${printBytes(requested.capacityBytes)}: keep size=${sizeOption(capacityBytes)}, or ${ANOTHER}`;
  // A stack gives the options to all of a volume's services, and the one with the home applies them.
  if (mount.readOnly || isHome(copy) || (affectsPlacement(spec, mount) && !isJob(spec))) return undefined;
  const lacked = capacityBytes === 0 ? "a size" : requested.replicas > Math.max(1, replicas) ? "replicas" : undefined;
  return (
    lacked &&
    `cannot get ${lacked}, because no single replica or slot of service ${spec.name} is its writer: ${ANOTHER}`
  );
}

function hasLocalOptions({ source, type, volumeDriver, volumeOptions }: Mount): boolean {
  return (
    type === Mount_Type.VOLUME && source !== "" && !isPlugin(volumeDriver) && Object.keys(volumeOptions).length > 0
  );
}

/** The current copies that the mount could get. */
function copiesFor(view: ReadTx, service: NormalizedService, mount: Mount): readonly NormalizedVolumeCopy[] {
  const names = new VolumeNames(view, () => [], [{ id: service.id, spec: withMounts(service.spec, [mount]) }]);
  return view.nodes
    .all()
    .filter((node) => meetsPlacement(node, service.spec.task.placement))
    .flatMap((node) => {
      const usersOf = names.on(node);
      return view.volumes.byNode(node.id).filter(({ name }) => usersOf(name).length > 0);
    })
    .filter((copy) => copy.reported && !copy.missing && !copy.stale && !rejectsMount(copy, mount));
}

function where({ hostname, name }: NormalizedVolumeCopy): string {
  return `volume ${name} on ${hostname}`;
}
