// Lists networks and shows one, with the containers that it has on this node.

import { valuesOf } from "../../../proto/model/filters.ts";
import { isPredefined, selectNetworks } from "../../../proto/model/network-filters.ts";
import { networkFactsJson, networkServicesJson } from "../../docker/network.ts";
import type { Json } from "../../docker/json.ts";
import { type Answer, json } from "../http/answer.ts";
import type { ApiRequest } from "../http/request.ts";
import type { Backend } from "../route.ts";
import { type KnownNetwork, findNetwork, noneWithoutLeader, ownNetworks, sharedNetworks } from "./known.ts";

export async function listNetworks(request: ApiRequest, backend: Backend): Promise<Answer> {
  const filters = request.query.filters();
  const unused = filters.some(({ key }) => key === "dangling") ? await unusedIds(request, backend) : undefined;
  const scope = valuesOf(filters, "scope").join();
  const all = scope === "swarm" ? [...(await sharedNetworks(request, backend))] : [...(await ownNetworks(backend))];
  if (scope !== "swarm" && scope !== "local")
    all.push(...(await sharedNetworks(request, backend).catch(noneWithoutLeader)));
  const found = selectNetworks(all, { filters, isUnused: ({ id }) => unused?.has(id) === true });
  // Before 1.28 a list had the containers too.
  return json(found.map((each) => shown(each, request.version < 28 ? containersOn(each, backend) : {})));
}

export async function inspectNetwork(request: ApiRequest, backend: Backend): Promise<Answer> {
  const network = await findNetwork(request, backend);
  const facts = shown(network, containersOn(network, backend));
  if (!request.query.boolean("verbose") || network.scope === "local" || backend.role() !== "manager")
    return json(facts);
  const details = await backend.control.getNetwork({ ref: network.id }, request);
  return json(details.services.length === 0 ? facts : { ...facts, Services: networkServicesJson(details, network.id) });
}

async function unusedIds(request: ApiRequest, backend: Backend): Promise<ReadonlySet<string>> {
  const own = (await ownNetworks(backend)).filter(
    (each) => !isPredefined(each) && Object.keys(containersOn(each, backend)).length === 0,
  );
  const dangling = [{ key: "dangling", values: ["true"] }];
  const shared = backend.role() === "manager" ? await sharedNetworks(request, backend, dangling) : [];
  return new Set([...own, ...shared].map(({ id }) => id));
}

function shown(network: KnownNetwork, containers: Json): Readonly<Record<string, Json>> {
  return { ...networkFactsJson(network, network.auxiliary), Scope: network.scope, Containers: containers };
}

function containersOn(network: KnownNetwork, { machine }: Backend): Readonly<Record<string, Json>> {
  const found: Record<string, Json> = {};
  for (const container of machine.engine.list()) {
    const endpoint = machine.localNetworks
      .connectionsOf(container.id)
      .endpoints.find(({ networkId }) => networkId === network.id);
    if (endpoint === undefined) continue;
    const { address, addressV6, id, mac } = endpoint;
    found[container.id] = {
      Name: container.view().name,
      EndpointID: id,
      MacAddress: mac,
      IPv4Address: address,
      IPv6Address: addressV6,
    };
  }
  return found;
}
