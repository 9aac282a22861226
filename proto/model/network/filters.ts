// Filters for `network ls` and `network prune`, on local and cluster networks.

import type { Filter } from "../../gen/control.ts";
import { type FilterTable, byBoolean, byLabels, byPattern, compileFilters, oneOf } from "../filters.ts";
import { PREDEFINED_NETWORKS, networkScope } from "./driver.ts";
import type { NormalizedNetwork } from "../objects.ts";
import { byUntil, labelFilters } from "../prune-filters.ts";

export function isPredefined({ spec }: NormalizedNetwork): boolean {
  return PREDEFINED_NETWORKS.includes(spec.name);
}

/** Throws InvalidArgument for an unknown key or a bad value. `scope` defaults to the driver's. */
export function selectNetworks<T extends NormalizedNetwork & { readonly scope?: string }>(
  networks: readonly T[],
  { filters, isUnused }: { readonly filters: readonly Filter[]; readonly isUnused: (network: T) => boolean },
): T[] {
  return networks.filter(
    compileFilters<T>(filters, {
      dangling: byBoolean((network) => !isPredefined(network) && isUnused(network)),
      driver: (value) => (network) => network.spec.driver === value,
      id: byPattern(networks, ({ id }) => [id]),
      label: byLabels(({ spec }) => spec.labels),
      name: byPattern(networks, ({ spec }) => [spec.name]),
      scope: oneOf("scope", ["swarm", "local", "global"], (network) => network.scope ?? networkScope(network)),
      type: oneOf("type", ["custom", "builtin"], (network) => (isPredefined(network) ? "builtin" : "custom")),
    }),
  );
}

export function networkPruneFilters(nowMs: number): FilterTable<NormalizedNetwork> {
  return { ...labelFilters(({ spec }) => spec.labels), until: byUntil(({ meta }) => meta.createdAtMs, nowMs) };
}
