// Names the anonymous volumes of a single replica, including its image's, because Compose keeps them when it restarts
// or recreates a container.

import { cleanPath } from "../../../../proto/base/path.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import { Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import type { StackService } from "../../../../proto/gen/stacks.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import { uncoveredPaths } from "../../../../proto/model/image/volumes.ts";
import { type NormalizedService, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { isJob, replicasOf } from "../../../../proto/model/service/mode.ts";
import { STACK_LABEL } from "../../../../proto/model/service/stack.ts";
import { anonymousKey, inFirstSlot, isKeptAnonymous } from "../../../../proto/model/volume/project-volumes.ts";
import { isSingleReplica } from "../../../../proto/model/volume/storage.ts";
import { sortedBy } from "../../../docker/compose/location.ts";
import type { OnProgress } from "../../operation.ts";
import { isKeptVolume } from "../../../../proto/model/volume/anonymous.ts";

export function withKeptVolumes(
  service: StackService,
  {
    deployed,
    isShared,
    stack,
  }: { readonly isShared: boolean; readonly deployed: readonly NormalizedService[]; readonly stack: string },
  onProgress: OnProgress,
): StackService {
  const spec = normalizeServiceSpec(service.spec);
  const { mounts } = spec.task.container;
  const before = deployed.find((each) => each.spec.name === spec.name)?.spec.task.container;
  const had = (before?.mounts ?? [])
    .filter(({ source: name }) => isKeptAnonymous({ name, stack }))
    .map(({ target }) => target);
  if (!isShared && spec.anonymousVolumes === "discard") return service;
  // The managers have named these, and another name would leave their data behind.
  if (!isShared && had.length === 0 && before?.mounts.some(isKeptVolume) === true) return service;
  // A service that is scaled up, or down to 0, keeps what it has.
  const gainsNames = isSingleReplica(spec) && (before === undefined || replicasOf(spec) !== 0);
  if (!isShared && (isJob(spec) || (!gainsNames && had.length === 0))) return service;
  // A failed lookup of the image must not unmount its volumes.
  const ofImage = uncoveredPaths(mounts, service.imageVolumes?.paths ?? had);
  const added = sortedBy(ofImage, String).map((target) => Mount.create({ type: Mount_Type.VOLUME, target }));
  const named = [...mounts, ...added].map((mount) => {
    const { source, target, type, volumeLabels } = mount;
    if (type !== Mount_Type.VOLUME || source !== "") return mount;
    const key = anonymousKey({ service: spec.name.slice(stack.length + 1), target: cleanPath(target) });
    const effect = "also after down, so the task stays on its node: if it is only a cache, mount a tmpfs there";
    const message = asWarning(
      "data-in-volume",
      `service ${spec.name}: ${target} is kept in volume ${stack}_${inFirstSlot(key)}, ${effect}`,
    );
    if (!had.includes(target)) onProgress({ kind: "warning", message });
    return {
      ...mount,
      ...(isShared && { volumeSingleCopy: true }),
      source: `${stack}_${key}`,
      volumeLabels: { ...volumeLabels, [STACK_LABEL]: stack },
    };
  });
  return { ...service, spec: withMounts(spec, named) };
}
