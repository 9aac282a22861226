// Applies the keys of a service's `x-tsswarm` for scaling: `autoscale`, and those that say how tasks share data.

import { AUTOSCALE_KEYS, policyOf } from "../../../../proto/fields/autoscale.ts";
import { AutoscalePolicy } from "../../../../proto/gen/route-specs.ts";
import { type Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { canDeclareSharing } from "../../../../proto/model/volume/sharing.ts";
import { errorAt, locationOf, own, withErrorContext } from "../location.ts";
import {
  AUTOSCALE,
  EXTENSION,
  PER_NODE_VOLUMES,
  SHARED_STORAGE,
  SHARED_VOLUMES,
  SINGLE_COPY_VOLUMES,
} from "../schema/x-tsswarm.ts";
import type { ExtensionScalar, Service } from "../types.ts";
import { type StackScope, fullName } from "./scope.ts";

/** Without the key, returns the empty policy, because an absent one would keep the service's current policy. */
export function autoscaleOf(service: Service): AutoscalePolicy {
  const extension = service[EXTENSION] ?? {};
  const written = extension[AUTOSCALE] as Readonly<Record<string, ExtensionScalar>> | undefined;
  if (written === undefined) return AutoscalePolicy.create();
  const parts = Object.entries(AUTOSCALE_KEYS).flatMap(([key, parse]) => {
    const value = written[key.replace("-", "_")];
    return value === undefined ? [] : parse(String(value));
  });
  return withErrorContext(locationOf(extension, AUTOSCALE), EXTENSION, () => policyOf(parts, AUTOSCALE));
}

const SHARING_KEYS = [
  [SHARED_VOLUMES, "volumeShared"],
  [SINGLE_COPY_VOLUMES, "volumeSingleCopy"],
  [PER_NODE_VOLUMES, "volumePerNode"],
  [SHARED_STORAGE, "sharedStorage"],
] as const;

/** Each item is a volume's key, a bind's source or a mount's target. */
export function withSharedVolumes(
  spec: NormalizedServiceSpec,
  service: Service,
  scope: StackScope,
): NormalizedServiceSpec {
  const extension = service[EXTENSION] ?? {};
  let { mounts } = spec.task.container;
  for (const [key, field] of SHARING_KEYS)
    for (const item of ((extension[key] ?? []) as readonly ExtensionScalar[]).map(String)) {
      const name = fullName(scope, item, own(scope.model.volumes, item));
      const isNamed = (mount: Mount): boolean =>
        canDeclareSharing(mount) &&
        (mount.target === item || mount.source === (mount.type === Mount_Type.VOLUME ? name : item));
      if (!mounts.some(isNamed))
        throw errorAt(
          locationOf(extension, key),
          `${key}: the service does not mount volume ${item}: name one of the service's volumes, or the path at which it is mounted`,
        );
      mounts = mounts.map((mount) => (isNamed(mount) ? { ...mount, [field]: true } : mount));
    }
  return withMounts(spec, mounts);
}
