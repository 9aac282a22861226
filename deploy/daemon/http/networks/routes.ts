// The routes for local and cluster networks.

import { uniqueNameOf } from "../../../../agent/index.ts";
import { isSwarmError, notFound, rewrap } from "../../../../proto/base/errors.ts";
import { joinWarnings } from "../../../../proto/base/warning.ts";
import type { PortConfig } from "../../../../proto/gen/specs.ts";
import { isPredefined } from "../../../../proto/model/network/filters.ts";
import { checkAuxiliaryUnassigned } from "../../../../proto/model/network/ipam.ts";
import { localNetworkWarnings } from "../../../../proto/model/network/options.ts";
import { requireSimplePatterns } from "../../../../proto/model/users/patterns.ts";
import { limitedUser } from "../../../../proto/model/users/permissions.ts";
import { listOrNull } from "../../../docker/json/container/host-config.ts";
import { readAttachment } from "../../../docker/json/container/read-network.ts";
import { isEmpty } from "../../../docker/json/container/verbatim.ts";
import { type ListedNetwork, networkMetadataJson, networkServicesJson } from "../../../docker/json/network.ts";
import { readNetwork } from "../../../docker/json/read-network.ts";
import { type Json, type JsonObject, compact } from "../../../docker/json/value.ts";
import { callerScope } from "../../access/view/scope.ts";
import { type KnownNetwork, attachedContainers, findNetwork, listNetworks } from "../../services/network-lookup.ts";
import { createClusterNetwork, createLocalNetwork, pruneNetworks, removeNetwork } from "../../services/networks.ts";
import type { Backend, CheckedRoute, Routes } from "../route.ts";
import type { ApiRequest } from "../server/request.ts";
import { empty, json } from "../server/response.ts";
import { networkStatus } from "./status.ts";

/** Only the tsswarm CLI sends `cluster-view`. */
const list: CheckedRoute<"GET /networks"> = async (request, backend) => {
  const { query, version } = request;
  const [filters, user] = [query.filters(), limitedUser(request)];
  if (user !== undefined) requireSimplePatterns(user, filters);
  const found = await listNetworks(
    backend,
    { filters, clusterView: query.boolean("cluster-view"), isLimited: isLimited(request) },
    request,
  );
  // Before API 1.28 the list included the containers.
  return json(
    found.map((each) => scopedJson(each, version < 28 ? containersJson(each, request, backend) : {}, request)),
  );
};

export const NETWORK_ROUTES: Routes = {
  "GET /networks": list,
  "GET /networks/": list,
  "GET /networks/{ref}": async (request, backend) => {
    const network = await findNetwork(backend, { ...lookupOf(request), isLimited: isLimited(request) }, request);
    const Status = request.version < 52 ? undefined : await networkStatus(network, request, backend);
    const shown = {
      ...scopedJson(network, containersJson(network, request, backend), request),
      ...compact({ Status }),
    };
    if (!request.query.strictBoolean("verbose") || network.scope === "local" || backend.role() !== "manager")
      return json(shown);
    const details = await backend.control.getNetwork({ ref: network.id }, request);
    if (details.services.length === 0) return json(shown);
    return json({ ...shown, Services: networkServicesJson(details, portText) });
  },
  "POST /networks/create": async (request, backend) => {
    const { auxiliary, scope, spec } = readNetwork(await request.json());
    if (scope === "local")
      return json(
        {
          Id: await createLocalNetwork(backend, { spec, auxiliary }, request),
          Warning: joinWarnings(localNetworkWarnings(spec), "\n"),
        },
        201,
      );
    checkAuxiliaryUnassigned(spec, auxiliary);
    const { network, warnings } = await createClusterNetwork(backend, { spec }, request).catch((error: unknown) => {
      const isSecondIngress = isSwarmError(error, "InvalidArgument") && (spec.ingress || spec.name === "ingress");
      throw isSecondIngress ? rewrap(error, error.message, "AlreadyExists") : error;
    });
    return json({ Id: network?.id ?? "", Warning: joinWarnings(warnings, "\n") }, 201);
  },
  "POST /networks/prune": async (request, backend) =>
    json({ NetworksDeleted: listOrNull(await pruneNetworks(backend, request.query.filters(), request)) }),
  "DELETE /networks/{ref}": async (request, backend) => {
    await removeNetwork(backend, lookupOf(request), request);
    return empty();
  },
  "POST /networks/{ref}/connect": async (request, { components }) => {
    const body = await request.json();
    await components.engine
      .find(body.string("Container"))
      .connect(readAttachment(request.ref, body.object("EndpointConfig")));
    return empty(200);
  },
  "POST /networks/{ref}/disconnect": async (request, backend) => {
    const container = backend.components.engine.find((await request.json()).string("Container"));
    // Check the container's own attachments first, because the network may no longer exist.
    const { networks } = container.view();
    const known =
      networks.find(({ networkId }) => networkId === request.ref) ?? networks.find(({ name }) => name === request.ref);
    await container.disconnect(known?.networkId ?? (await findNetwork(backend, lookupOf(request), request)).id);
    return empty(200);
  },
};

function portText({ publishedPort, targetPort }: PortConfig): string {
  return `Target: ${targetPort}, Publish: ${publishedPort}`;
}

function lookupOf({ query, ref }: ApiRequest): { readonly ref: string; readonly scope: string } {
  const scope = query.string("scope");
  if (!["", "local", "swarm"].includes(scope)) throw notFound(`network ${ref} not found`);
  return { ref, scope };
}

/** Only the tsswarm CLI sends `tsswarm-form`. */
function scopedJson(network: KnownNetwork, containers: JsonObject, { query }: ApiRequest): ListedNetwork & JsonObject {
  const shown = { ...networkMetadataJson(network, network.auxiliary), Scope: network.scope, Containers: containers };
  return query.boolean("tsswarm-form") ? shown : { ...shown, ...dockerNetworkFields(shown, network) };
}

function isLimited(request: ApiRequest): boolean {
  return limitedUser(request) !== undefined;
}

/** Standalone containers are for admins. */
function containersJson(network: KnownNetwork, request: ApiRequest, backend: Backend): JsonObject {
  const scope = callerScope(request, backend);
  const attached = attachedContainers(backend, network.id).filter(({ view }) =>
    view.owner === "task" ? (scope?.seesTask(uniqueNameOf(view)) ?? true) : !isLimited(request),
  );
  return Object.fromEntries(
    attached.map(({ endpoint, view: { id, name } }) => [
      id,
      {
        Name: name,
        EndpointID: endpoint.id,
        MacAddress: endpoint.mac,
        IPv4Address: endpoint.address,
        IPv6Address: endpoint.addressV6,
      },
    ]),
  );
}

/**
 * Converts a network's JSON from the form that the tsswarm CLI prints to the form that dockerd returns. Returns the
 * fields that differ.
 */
function dockerNetworkFields(json: JsonObject, network: KnownNetwork): JsonObject {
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
