// Applies the keys `autoscale` and `shared_volumes` of a service's `x-tsswarm`.

import { AUTOSCALE_KEYS, policyOf } from "../../../../proto/fields/autoscale.ts";
import { AutoscalePolicy } from "../../../../proto/gen/route-specs.ts";
import { type Mount, Mount_Type } from "../../../../proto/gen/specs.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { errorAt, locationOf, own, withErrorContext } from "../location.ts";
import { AUTOSCALE, EXTENSION, SHARED_VOLUMES } from "../schema/x-tsswarm.ts";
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

export function withSharedVolumes(
  spec: NormalizedServiceSpec,
  service: Service,
  scope: StackScope,
): NormalizedServiceSpec {
  const extension = service[EXTENSION] ?? {};
  const keys = ((extension[SHARED_VOLUMES] ?? []) as readonly ExtensionScalar[]).map(String);
  const mounts = keys.reduce((before, key) => {
    const name = fullName(scope, key, own(scope.model.volumes, key));
    const isNamed = ({ source, type }: Mount): boolean => type === Mount_Type.VOLUME && source === name;
    if (before.some(isNamed)) return before.map((mount) => (isNamed(mount) ? { ...mount, volumeShared: true } : mount));
    throw errorAt(
      locationOf(extension, SHARED_VOLUMES),
      `${SHARED_VOLUMES}: the service does not mount volume ${key}: add it to the service's volumes`,
    );
  }, spec.task.container.mounts);
  return withMounts(spec, mounts);
}
