// The Control service as gRPC clients get it. Network changes go through the network service, as those of the Docker
// API do.

import type { ControlService } from "../../../proto/gen/control.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import type { NetworkServiceDeps } from "./network-lookup.ts";
import { createClusterNetwork, removeClusterNetwork, withFreeNetworkNames } from "./networks.ts";

export function withNetworkService(deps: NetworkServiceDeps): Handlers<typeof ControlService> {
  return {
    ...deps.control,
    createNetwork: (request, context) => createClusterNetwork(deps, request, context),
    deployStack: (requests, context) =>
      deps.control.deployStack(withFreeNetworkNames(deps, requests, context), context),
    removeNetwork: (request, context) => removeClusterNetwork(deps, request, context),
  };
}
