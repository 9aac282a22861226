// The networks that the API knows on this node: the machine's own, and the cluster's, of which a worker knows those that it has a part in.

import type { MachineNetwork } from "../../../agent/index.ts";
import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import type { Filter } from "../../../proto/gen/control.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { Meta, Network } from "../../../proto/gen/objects.ts";
import { NetworkSpec } from "../../../proto/gen/specs.ts";
import { networkScope } from "../../../proto/model/network-driver.ts";
import { type WholeNetwork, wholeNetwork } from "../../../proto/model/objects.ts";
import { gather } from "../../../proto/rpc/pages.ts";
import type { ApiRequest } from "../http/request.ts";
import type { Backend } from "../route.ts";

export interface KnownNetwork extends WholeNetwork {
  readonly scope: "local" | "swarm";
  readonly auxiliary: MachineNetwork["auxiliary"];
}

export async function ownNetworks({ machine }: Backend): Promise<readonly KnownNetwork[]> {
  return (await machine.localNetworks.catalog()).list().map(ofMachine);
}

/** Without the cluster's `host` and `none`, which the machine has too. `filters` are for managers. */
export async function sharedNetworks(
  request: ApiRequest,
  backend: Backend,
  filters: readonly Filter[] = [],
): Promise<readonly KnownNetwork[]> {
  const { control, machine, role } = backend;
  const networks =
    role() === "manager"
      ? (await gather(control.listNetworks({ filters }, request))).networks
      : [...machine.clusterNetworks.networks.values()].map(ofEntry);
  return networks.filter((network) => networkScope(network) === "swarm").map(ofCluster);
}

/** For a `catch`: a machine's own networks can be worked with while its cluster has no leader. */
export function noneWithoutLeader(error: unknown): readonly never[] {
  if (!isSwarmError(error, "Unavailable", "NotLeader", "DeadlineExceeded")) throw error;
  return [];
}

/** The one that the request's path names: by id, by name, or by the beginning of an id. */
export async function findNetwork(request: ApiRequest, backend: Backend): Promise<KnownNetwork> {
  const { query, ref } = request;
  const scope = query.string("scope");
  if (scope === "swarm" && backend.role() === "manager")
    return ofCluster((await backend.control.getNetwork({ ref }, request)).network ?? Network.create());
  const isNamed = ({ id, spec }: KnownNetwork): boolean => id === ref || spec.name === ref;
  const all = scope === "swarm" ? [] : [...(await ownNetworks(backend))];
  if (scope !== "local" && !all.some(isNamed))
    all.push(...(await sharedNetworks(request, backend).catch(noneWithoutLeader)));
  const [found, ...more] = all.filter(all.some(isNamed) ? isNamed : ({ id }) => ref !== "" && id.startsWith(ref));
  if (found === undefined) throw new SwarmError("NotFound", `network ${ref} not found`);
  if (more.length === 0) return found;
  throw new SwarmError(
    "InvalidArgument",
    `network ${ref} is ambiguous (${more.length + 1} matches found based on ID prefix)`,
  );
}

function ofMachine({ createdAtMs, ...network }: MachineNetwork): KnownNetwork {
  return { ...Network.create(), ...network, meta: Meta.create({ createdAtMs }), scope: "local" };
}

function ofCluster(network: Network): KnownNetwork {
  return { ...wholeNetwork(network), scope: "swarm", auxiliary: {} };
}

function ofEntry({ gateways, id, mtu, subnets, vni, ...spec }: NetworkEntry): Network {
  const ipam = subnets.map((subnet, at) => ({ subnet, ipRange: subnet, gateway: gateways[at] ?? "" }));
  return { ...Network.create({ id, mtu, vni }), ipam, spec: NetworkSpec.create({ ...spec, ipv6: subnets.length > 1 }) };
}
