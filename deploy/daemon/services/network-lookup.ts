// Lists and finds networks: this node's local ones and the cluster's. A worker knows only the cluster networks that it uses.

import type { AgentComponents, ContainerView, Endpoint, LocalNetwork } from "../../../agent/index.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { invalid, isSwarmError, notFound } from "../../../proto/base/errors.ts";
import type { ControlService, Filter } from "../../../proto/gen/control.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { Meta, Network } from "../../../proto/gen/objects.ts";
import { NetworkSpec } from "../../../proto/gen/specs.ts";
import { filterValues } from "../../../proto/model/filters.ts";
import { isId } from "../../../proto/model/ids.ts";
import { networkScope } from "../../../proto/model/network/driver.ts";
import { isPredefined, selectNetworks } from "../../../proto/model/network/filters.ts";
import { type NormalizedNetwork, normalizeNetwork } from "../../../proto/model/objects.ts";
import { matchRef } from "../../../proto/model/ref.ts";
import type { CallContext } from "../../../proto/rpc/caller.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import { collectPages } from "../../../proto/rpc/pages.ts";

export interface NetworkServiceDeps {
  /** Throws on a node that is not a manager. */
  readonly control: Handlers<typeof ControlService>;
  readonly components: AgentComponents;
  readonly role: () => "none" | "worker" | "manager" | "locked";
  readonly clock: Clock;
}

interface Access {
  /** The caller is a viewer or deployer, who sees only the predefined ones of the local networks. */
  readonly isLimited?: boolean | undefined;
}

export interface KnownNetwork extends NormalizedNetwork {
  readonly scope: "local" | "swarm";
  readonly auxiliary: LocalNetwork["auxiliary"];
}

/**
 * With `clusterView`, a manager lists the cluster's predefined networks instead of its own, and fails if there is no leader. Without it,
 * the cluster's networks are left out while there is no leader.
 */
export async function listNetworks(
  deps: NetworkServiceDeps,
  { filters, clusterView, isLimited }: Access & { readonly filters: readonly Filter[]; readonly clusterView: boolean },
  context: CallContext,
): Promise<readonly KnownNetwork[]> {
  const unused = filters.some(({ key }) => key === "dangling") ? await unusedIds(deps, context) : undefined;
  const select = (all: readonly KnownNetwork[]): KnownNetwork[] =>
    selectNetworks(all, { filters, isUnused: ({ id }) => unused?.has(id) === true });
  const local = await visibleLocalNetworks(deps, { isLimited });
  if (clusterView && deps.role() === "manager")
    return select([...(await storedNetworks(deps, [], context)), ...local.filter((each) => !isPredefined(each))]);
  const scope = filterValues(filters, "scope").join();
  if (scope === "local") return select(local);
  if (scope === "swarm") return select(await clusterNetworks(deps, context));
  return select([...local, ...(await clusterNetworks(deps, context).catch(noneWithoutLeader))]);
}

/** Finds a network by ID, name or ID prefix. A local network wins over a cluster network of the same name. `scope` may be empty. */
export async function findNetwork(
  deps: NetworkServiceDeps,
  { ref, scope, isLimited }: Access & { readonly ref: string; readonly scope: string },
  context: CallContext,
): Promise<KnownNetwork> {
  if (scope === "swarm" && deps.role() === "manager")
    return { ...ofCluster((await deps.control.getNetwork({ ref }, context)).network ?? Network.create()), scope };
  const nameIs = ({ spec }: KnownNetwork): boolean => spec.name === ref;
  const local = scope === "swarm" ? [] : await visibleLocalNetworks(deps, { isLimited });
  // A local name spares the call to the managers, unless it could also be the ID of a cluster network.
  const isLocal = scope === "local" || local.some((each) => each.id === ref || (nameIs(each) && !isId(ref)));
  const cluster = isLocal ? [] : await clusterNetworks(deps, context).catch(noneWithoutLeader);
  const [found, ...more] = matchRef(ref, [...local, ...cluster], { nameIs });
  if (found === undefined) throw notFound(`network ${ref} not found`);
  if (more.length === 0 || nameIs(found)) return found;
  throw invalid(`network ${ref} is ambiguous (${more.length + 1} matches found based on ID prefix)`);
}

/** The containers of this node that are attached to a network. */
export function attachedContainers(
  { components }: NetworkServiceDeps,
  networkId: string,
): readonly { readonly view: ContainerView; readonly endpoint: Endpoint }[] {
  return components.engine.list().flatMap((container) => {
    const endpoint = components.localNetworks
      .connectionsOf(container.id)
      .endpoints.find((each) => each.networkId === networkId);
    return endpoint === undefined ? [] : [{ view: container.view(), endpoint }];
  });
}

export async function localNetworks({ components }: NetworkServiceDeps): Promise<readonly KnownNetwork[]> {
  return (await components.localNetworks.catalog()).list().map(ofMachine);
}

async function visibleLocalNetworks(deps: NetworkServiceDeps, { isLimited }: Access): Promise<readonly KnownNetwork[]> {
  return (await localNetworks(deps)).filter((network) => isLimited !== true || isPredefined(network));
}

/** Leaves out the cluster's `host` and `none`, because every node has its own. */
export async function clusterNetworks(
  deps: NetworkServiceDeps,
  context: CallContext,
): Promise<readonly KnownNetwork[]> {
  const networks =
    deps.role() === "manager"
      ? await storedNetworks(deps, [], context)
      : [...deps.components.clusterNetworks.networks.values()].map(ofEntry).map(ofCluster);
  return networks.filter(({ scope }) => scope === "swarm");
}

/** For a `catch`: local networks stay usable while the cluster has no leader. */
export function noneWithoutLeader(error: unknown): readonly never[] {
  if (!isSwarmError(error, "Unavailable", "NotLeader", "DeadlineExceeded")) throw error;
  return [];
}

async function storedNetworks(
  { control }: NetworkServiceDeps,
  filters: readonly Filter[],
  context: CallContext,
): Promise<readonly KnownNetwork[]> {
  return (await collectPages(control.listNetworks({ filters }, context))).networks.map(ofCluster);
}

async function unusedIds(deps: NetworkServiceDeps, context: CallContext): Promise<ReadonlySet<string>> {
  const local = (await localNetworks(deps)).filter(({ id }) => attachedContainers(deps, id).length === 0);
  const dangling = [{ key: "dangling", values: ["true"] }];
  const stored = deps.role() === "manager" ? await storedNetworks(deps, dangling, context) : [];
  return new Set([...local, ...stored].map(({ id }) => id));
}

function ofMachine({ createdAtMs, ...network }: LocalNetwork): KnownNetwork {
  return { ...Network.create(), ...network, meta: Meta.create({ createdAtMs }), scope: "local" };
}

function ofCluster(network: Network): KnownNetwork {
  return { ...normalizeNetwork(network), scope: networkScope(network), auxiliary: {} };
}

function ofEntry(entry: NetworkEntry): Network {
  const { driver, gateways, id, ingress, internal, mtu, name, options, subnets, vni } = entry;
  const spec = NetworkSpec.create({ driver, ingress, internal, name, options, ipv6: subnets.length > 1 });
  const ipam = subnets.map((subnet, at) => ({ subnet, ipRange: subnet, gateway: gateways[at] ?? "" }));
  return { ...Network.create({ id, mtu, vni }), ipam, spec };
}
