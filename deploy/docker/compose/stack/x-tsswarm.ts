// Applies a service's `x-tsswarm` to the spec that its other keys produced, in the same way as the flags are applied.

import { fromItems, typeOf } from "../../../../proto/fields/values.ts";
import type { ScrubSpec } from "../../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { type Named, own, locationOf, errorAt, withErrorContext } from "../location.ts";
import { networksOf } from "../schema/model.ts";
import { EXTENSION, EXTENSION_SETTINGS, NETWORK_ADDRESSES, parseSetting } from "../schema/x-tsswarm.ts";
import { durationMs } from "../text/duration.ts";
import type { ExtensionScalar, Scrub, Service } from "../types.ts";
import { type StackScope, fullName } from "./scope.ts";
import { withSharedVolumes } from "./scaling.ts";

/** Throws SwarmError, naming the file and the line, for a setting that this service cannot have. */
export function withExtension(spec: NormalizedServiceSpec, service: Service, scope: StackScope): NormalizedServiceSpec {
  const extension = service[EXTENSION] ?? {};
  return EXTENSION_SETTINGS.reduce(
    (before, setting) => {
      const { name, row } = setting;
      const written = extension[name] as ExtensionScalar | readonly ExtensionScalar[] | undefined;
      if (written === undefined) return before;
      const type = typeOf(row);
      const items = [written].flat().map((item) => parseSetting(setting, item));
      // Merging files appends lists, which can repeat an item.
      const distinct = [...new Map(items.map((item) => [type.print(item), item])).values()];
      const value = type.isList === true ? fromItems(row, distinct) : items[0];
      return withErrorContext(locationOf(extension, name), EXTENSION, () => setting.set(before, value, name));
    },
    withAddresses(withSharedVolumes(spec, service, scope), service, scope),
  );
}

export function scrubOf(service: Service): ScrubSpec | undefined {
  const written = service[EXTENSION]?.["scrub"] as Scrub | undefined;
  return written && { command: written.command ?? [], timeoutMs: durationMs(written.timeout) ?? 0 };
}

function withAddresses(spec: NormalizedServiceSpec, service: Service, scope: StackScope): NormalizedServiceSpec {
  const written = (service[EXTENSION]?.[NETWORK_ADDRESSES] ?? {}) as Named<readonly string[]>;
  const byTarget = new Map(
    Object.entries(written).map(([key, addresses]) => {
      const target = fullName(scope, key, own(scope.model.networks, key));
      if (networksOf(service).includes(key) && spec.task.networks.some((network) => network.target === target))
        return [target, [...addresses]];
      throw errorAt(
        locationOf(written, key),
        `${NETWORK_ADDRESSES}: the service is not attached to network ${key}: add it to the service's networks`,
      );
    }),
  );
  const networks = spec.task.networks.map((each) => ({
    ...each,
    addresses: byTarget.get(each.target) ?? each.addresses,
  }));
  return { ...spec, task: { ...spec.task, networks } };
}
