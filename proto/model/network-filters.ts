// What lists of networks, and what is to be pruned of them, can be filtered by.

import { type FilterTable, hasLabel, oneOf } from "./filters.ts";
import { PREDEFINED_NETWORKS, networkScope } from "./network-driver.ts";
import type { WholeNetwork } from "./objects.ts";
import { untilMs } from "./until.ts";

export function isPredefined({ spec }: WholeNetwork): boolean {
  return PREDEFINED_NETWORKS.includes(spec.name);
}

export function networkFilters(isUnused: (network: WholeNetwork) => boolean): FilterTable<WholeNetwork> {
  return {
    dangling: oneOf("dangling", ["true", "false"], (network) => String(!isPredefined(network) && isUnused(network))),
    driver: (value) => (network) => network.spec.driver === value,
    id: (value) => (network) => network.id.startsWith(value),
    label: (value) => (network) => hasLabel(network.spec.labels, value),
    name: (value) => (network) => network.spec.name.includes(value),
    scope: oneOf("scope", ["swarm", "local", "global"], networkScope),
    type: oneOf("type", ["custom", "builtin"], (network) => (isPredefined(network) ? "builtin" : "custom")),
  };
}

export function networkPruneFilters(nowMs: number): FilterTable<WholeNetwork> {
  return {
    label: (value) => (network) => hasLabel(network.spec.labels, value),
    "label!": (value) => (network) => !hasLabel(network.spec.labels, value),
    until: (value) => {
      const until = untilMs(value, nowMs);
      return (network) => network.meta.createdAtMs < until;
    },
  };
}
