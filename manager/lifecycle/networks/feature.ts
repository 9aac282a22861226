// Registers the calls for networks.

import { type NetworkDeps, createNetwork, listNetworks, getNetwork, removeNetwork, pruneNetworks } from "./networks.ts";
import { type TunnelDeps, tunnelStatus } from "./tunnel.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import type { FeatureHandlers } from "../../mechanisms/registration/feature.ts";
import { paged, asHandler } from "../../mechanisms/calls/handlers.ts";

export function handlers(deps: NetworkDeps & TunnelDeps & { readonly clock: Clock }): FeatureHandlers {
  const { clock, store } = deps;
  return {
    createNetwork: (request) => createNetwork(deps, request),
    listNetworks: paged(clock, (request) => listNetworks(store.view(), request)),
    getNetwork: asHandler(({ ref }) => getNetwork(store.view(), ref)),
    removeNetwork: ({ ref }) => removeNetwork(deps, ref),
    pruneNetworks: (request) => pruneNetworks(deps, request),
    getTunnel: asHandler(() => tunnelStatus(store.view(), deps)),
  };
}
