// Makes and removes networks: those of one machine here, those of the cluster at its managers.

import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import { compileFilters } from "../../../proto/model/filters.ts";
import { isPredefined, networkPruneFilters } from "../../../proto/model/network-filters.ts";
import { readNetwork } from "../../docker/read-network.ts";
import { type Answer, empty, json } from "../http/answer.ts";
import type { ApiRequest } from "../http/request.ts";
import { UNTIL_UPDATED } from "../../../proto/model/working-spec.ts";
import type { Backend } from "../route.ts";
import { type KnownNetwork, findNetwork, noneWithoutLeader, ownNetworks, sharedNetworks } from "./known.ts";

/** For the tasks of removed services to stop. */
const STOPPING = { tries: 300, pauseMs: 200 } as const;

export async function createNetwork(request: ApiRequest, backend: Backend): Promise<Answer> {
  const { auxiliary, scope, spec } = readNetwork(await request.json());
  const others = await (scope === "swarm"
    ? ownNetworks(backend)
    : sharedNetworks(request, backend).catch(noneWithoutLeader));
  if (others.some((each) => each.spec.name === spec.name))
    throw new SwarmError("AlreadyExists", `network with name ${spec.name} already exists`);
  if (scope === "swarm") {
    const { network, warnings } = await backend.control.createNetwork({ spec }, request);
    return json({ Id: network?.id, Warning: warnings.join("\n") }, 201);
  }
  const network = await (await backend.machine.localNetworks.catalog()).create({ spec, auxiliary }, request.signal);
  publish("create", network, backend);
  return json({ Id: network.id, Warning: "" }, 201);
}

export async function removeNetwork(request: ApiRequest, backend: Backend): Promise<Answer> {
  const network = await findNetwork(request, backend);
  await (network.scope === "local" ? removeOwn : removeShared)(network, request, backend);
  return empty();
}

export async function pruneNetworks(request: ApiRequest, backend: Backend): Promise<Answer> {
  const filters = request.query.filters();
  const holds = compileFilters(filters, networkPruneFilters(backend.clock.now()));
  const names: string[] = [];
  for (const network of (await ownNetworks(backend)).filter((each) => !isPredefined(each) && holds(each))) {
    try {
      await removeOwn(network, request, backend);
      names.push(network.spec.name);
    } catch (error) {
      // It is in use, or gone already.
      if (!isSwarmError(error, "PermissionDenied", "NotFound")) throw error;
    }
  }
  while (backend.role() === "manager") {
    const { removed } = await backend.control.pruneNetworks({ filters }, request);
    if (removed.length === 0) break;
    names.push(...removed);
  }
  return json({ NetworksDeleted: names.length === 0 ? null : names });
}

async function removeOwn(network: KnownNetwork, { signal }: ApiRequest, backend: Backend): Promise<void> {
  const { engine, localNetworks: networks } = backend.machine;
  // Between two runs it has no address there, and would never come back.
  const restarting = engine
    .list()
    .map((container) => container.view())
    .find((view) => view.state.status === "restarting" && view.networks.some((each) => each.networkId === network.id));
  if (restarting !== undefined)
    throw new SwarmError(
      "PermissionDenied",
      `network ${network.spec.name} has active endpoints (name:"${restarting.name}")`,
    );
  await (await networks.catalog()).remove(network.id, signal);
  publish("destroy", network, backend);
}

/** `docker stack rm` removes a network right after its services. */
async function removeShared(
  { id: ref }: KnownNetwork,
  request: ApiRequest,
  { clock, control }: Backend,
): Promise<void> {
  for (let tries = 1; ; tries += 1) {
    try {
      await control.removeNetwork({ ref }, request);
      return;
    } catch (error) {
      if (!isSwarmError(error, "FailedPrecondition") || tries === STOPPING.tries) throw error;
      if (error.message.endsWith(UNTIL_UPDATED)) throw error;
      const { services, tasks } = await control.getNetwork({ ref }, request);
      if (services.length > 0 || tasks.some(({ serviceId }) => serviceId === "")) throw error;
    }
    await clock.sleep(STOPPING.pauseMs, request.signal);
  }
}

function publish(action: string, { id, spec }: Pick<KnownNetwork, "id" | "spec">, { machine }: Backend): void {
  machine.engine.events.publish({ type: "network", action, id, attributes: { name: spec.name, type: spec.driver } });
}
