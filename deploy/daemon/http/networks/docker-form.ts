// Converts a network's JSON from the form that the tsswarm CLI prints to the form that dockerd returns.

import { isPredefined } from "../../../../proto/model/network/filters.ts";
import { listOrNull } from "../../../docker/json/container/host-config.ts";
import { isEmpty } from "../../../docker/json/container/verbatim.ts";
import { type JsonObject, type Json, compact } from "../../../docker/json/value.ts";
import type { KnownNetwork } from "../../services/network-lookup.ts";

/** Returns the fields that differ. */
export function dockerNetworkFields(json: JsonObject, network: KnownNetwork): JsonObject {
  const ipam = json["IPAM"] as JsonObject & { readonly Config: readonly JsonObject[] };
  const isLocal = network.scope === "local";
  // A cluster network without containers on this node is read from the cluster's store, which has no empty maps.
  const isStoredOnly = !isLocal && isEmpty(json["Containers"]);
  const unused = network.spec.ipam
    .filter(({ subnet }) => network.ipam.every((used) => used.subnet !== subnet))
    .map(({ gateway, subnet }) => ({ Subnet: subnet, Gateway: gateway }));
  const configs = [...ipam.Config, ...unused].map((config) => dockerSubnet(config, network));
  return {
    IPAM: {
      ...ipam,
      Options: network.spec.ipamOptions?.values ?? null,
      Config: isLocal && isPredefined(network) ? listOrNull(configs) : configs,
    },
    ...(isStoredOnly && { Containers: null }),
    ...(isStoredOnly && !isPredefined(network) && isEmpty(json["Labels"]) && { Labels: null }),
  };
}

/** A requested subnet is shown as requested. Only the cluster adds the gateway that it chose. */
function dockerSubnet(config: JsonObject, { scope, spec }: KnownNetwork): Json {
  const requested = spec.ipam.find(({ subnet }) => subnet === config["Subnet"]);
  if (requested === undefined) return config;
  const hasGateway = scope === "swarm" || requested.gateway !== "";
  return compact({ ...config, IPRange: requested.ipRange, Gateway: hasGateway ? config["Gateway"] : "" });
}
