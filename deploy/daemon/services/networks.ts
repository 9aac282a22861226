// Creates, removes and prunes networks of both scopes. The gRPC and HTTP front ends call these functions, so they follow the same rules.

import { SwarmError, hasReason, isSwarmError } from "../../../proto/base/errors.ts";
import type {
  ControlService,
  CreateNetworkRequest,
  CreateNetworkResponse,
  Filter,
  RefRequest,
  RemoveResponse,
} from "../../../proto/gen/control.ts";
import type { NetworkSpec } from "../../../proto/gen/specs.ts";
import type { DeployStackRequest } from "../../../proto/gen/stacks.ts";
import { compileFilters } from "../../../proto/model/filters.ts";
import { isPredefined, networkPruneFilters } from "../../../proto/model/network/filters.ts";
import { denied, limitedUser } from "../../../proto/model/users/permissions.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import {
  type KnownNetwork,
  type NetworkServiceDeps,
  clusterNetworks,
  findNetwork,
  localNetworks,
  noneWithoutLeader,
} from "./network-lookup.ts";

/** How long a removal waits for the tasks of removed services to stop. */
const STOPPING = { tries: 300, pauseMs: 200 } as const;

export async function createClusterNetwork(
  deps: NetworkServiceDeps,
  request: CreateNetworkRequest,
  context: CallContext,
): Promise<CreateNetworkResponse> {
  checkNameIsFree(request.spec?.name ?? "", await localNetworks(deps));
  return deps.control.createNetwork(request, context);
}

/** Passes a stack upload on. Throws AlreadyExists if the stack would create a network with the name of a local one. */
export async function* withFreeNetworkNames(
  deps: NetworkServiceDeps,
  requests: AsyncIterable<DeployStackRequest>,
  context: CallContext,
): AsyncGenerator<DeployStackRequest> {
  const local = await localNetworks(deps);
  for await (const request of requests) {
    const clashing = (request.part?.networks ?? []).filter(({ name }) => local.some(({ spec }) => spec.name === name));
    // A stack that already has the network can still be deployed.
    const existing = clashing.length === 0 ? [] : await clusterNetworks(deps, context);
    const added = clashing.find(({ name }) => existing.every(({ spec }) => spec.name !== name));
    if (added !== undefined)
      throw new SwarmError(
        "AlreadyExists",
        `network with name ${added.name} already exists as a local network of this node: remove it, or choose another name`,
      );
    yield request;
  }
}

/** Returns the network's ID. */
export async function createLocalNetwork(
  deps: NetworkServiceDeps,
  { auxiliary, spec }: { readonly spec: NetworkSpec; readonly auxiliary: KnownNetwork["auxiliary"] },
  context: CallContext,
): Promise<string> {
  checkMayChangeLocal(context);
  checkNameIsFree(spec.name, await clusterNetworks(deps, context).catch(noneWithoutLeader));
  const network = await (await deps.components.localNetworks.catalog()).create({ spec, auxiliary }, context.signal);
  publish(deps, "create", network);
  return network.id;
}

export async function removeNetwork(
  deps: NetworkServiceDeps,
  request: { readonly ref: string; readonly scope: string },
  context: CallContext,
): Promise<void> {
  const network = await findNetwork(deps, { ...request, isLimited: limitedUser(context) !== undefined }, context);
  if (network.scope === "local") await removeLocalNetwork(deps, network, context);
  else await removeClusterNetwork(deps, { ref: network.id }, context);
}

/** Waits for tasks that are still stopping, because `docker stack rm` removes a network right after its services. */
export async function removeClusterNetwork(
  { clock, control }: NetworkServiceDeps,
  request: RefRequest,
  context: CallContext,
): Promise<RemoveResponse> {
  for (let tries = 1; ; tries += 1) {
    try {
      return await control.removeNetwork(request, context);
    } catch (error) {
      if (!isSwarmError(error, "FailedPrecondition") || tries === STOPPING.tries) throw error;
      if (hasReason(error, "needed-by-update", "network-attached")) throw error;
      const { services, tasks } = await control.getNetwork(request, context);
      if (services.length > 0 || tasks.some(({ serviceId }) => serviceId === "")) throw error;
    }
    await clock.sleep(STOPPING.pauseMs, context.signal);
  }
}

/** Removes unused local networks and, on a manager, unused cluster networks. Returns their names. */
export async function pruneNetworks(
  deps: NetworkServiceDeps,
  filters: readonly Filter[],
  context: CallContext,
): Promise<readonly string[]> {
  const holds = compileFilters(filters, networkPruneFilters(deps.clock.now()));
  const names: string[] = [];
  for (const network of (await localNetworks(deps)).filter((each) => !isPredefined(each) && holds(each))) {
    try {
      await removeLocalNetwork(deps, network, context);
      names.push(network.spec.name);
    } catch (error) {
      // The network is in use or already removed.
      if (!isSwarmError(error, "PermissionDenied", "NotFound")) throw error;
    }
  }
  while (deps.role() === "manager") {
    const { removed } = await deps.control.pruneNetworks({ filters }, context);
    if (removed.length === 0) break;
    names.push(...removed);
  }
  return names;
}

/** Each scope rejects its own duplicates. This checks the other scope, so that a name stays unambiguous on this node. */
function checkNameIsFree(name: string, others: readonly KnownNetwork[]): void {
  if (others.some(({ spec }) => spec.name === name))
    throw new SwarmError("AlreadyExists", `network with name ${name} already exists`);
}

function checkMayChangeLocal(context: CallContext): void {
  const user = limitedUser(context);
  if (user !== undefined) throw denied(user, "may not change a node's local networks: that requires the admin role");
}

async function removeLocalNetwork(
  deps: NetworkServiceDeps,
  network: KnownNetwork,
  context: CallContext,
): Promise<void> {
  checkMayChangeLocal(context);
  // A restarting container has no endpoint between two runs, and could never start again without the network.
  const restarting = deps.components.engine
    .list()
    .map((container) => container.view())
    .find((view) => view.state.status === "restarting" && view.networks.some((each) => each.networkId === network.id));
  if (restarting !== undefined)
    throw new SwarmError(
      "PermissionDenied",
      `network ${network.spec.name} has active endpoints (name:"${restarting.name}")`,
    );
  await (await deps.components.localNetworks.catalog()).remove(network.id, context.signal);
  publish(deps, "destroy", network);
}

function publish(
  { components }: NetworkServiceDeps,
  action: string,
  { id, spec }: Pick<KnownNetwork, "id" | "spec">,
): void {
  components.engine.events.publish({ type: "network", action, id, attributes: { name: spec.name, type: spec.driver } });
}

/**
 * The Control service as gRPC clients get it. Network changes go through the network service, as those of the Docker
 * API do.
 */
export function withNetworkService(deps: NetworkServiceDeps): Handlers<typeof ControlService> {
  return {
    ...deps.control,
    createNetwork: (request, context) => createClusterNetwork(deps, request, context),
    deployStack: (requests, context) =>
      deps.control.deployStack(withFreeNetworkNames(deps, requests, context), context),
    removeNetwork: (request, context) => removeClusterNetwork(deps, request, context),
  };
}
