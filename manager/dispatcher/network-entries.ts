// What agents are told of stored objects: one entry each, with nothing in it that no agent needs. Pure.

import { isSwarmError } from "../../proto/base/errors.ts";
import type { EndpointEntry, NetworkAlias, NetworkEntry, NodeEntry, ServiceEntry } from "../../proto/gen/networks.ts";
import { type Network, NodeStatus_State } from "../../proto/gen/objects.ts";
import type { NetworkAttachmentConfig } from "../../proto/gen/specs.ts";
import { MACVLAN_DRIVER, isDirect, vxlanOverhead } from "../../proto/model/network-driver.ts";
import type { WholeAttachment, WholeNode, WholeService, WholeTask } from "../../proto/model/objects.ts";
import { hostnameOf } from "../../proto/model/task-facts.ts";
import { isIngressPort } from "../../proto/model/port.ts";
import { taskName } from "../../proto/model/task-name.ts";
import { TaskState, isEnded, wantsToRun } from "../../proto/model/task-state.ts";

/** UDP port of VXLAN as registered. */
const DATA_PATH_PORT = 4_789;
const ETHERNET_MTU = 1_500;
/** Every path of IPv6 carries as much. A node that says less has narrow networks by itself: what it says must not narrow those of all. */
const MTU_MIN = 1_280;

/** The largest packet that every pair of nodes can carry, in bytes: encapsulated by VXLAN, and as it is. */
export interface PathMtu {
  readonly encapsulated: number;
  readonly bare: number;
}

export function pathMtu(nodes: readonly WholeNode[]): PathMtu {
  const paths = nodes.map((node) => {
    const mtu = node.description.dataPath?.mtu ?? 0;
    const bare = mtu === 0 ? ETHERNET_MTU : Math.max(MTU_MIN, mtu);
    return { bare, encapsulated: bare - vxlanOverhead(nodeAddress(node)) };
  });
  if (paths.length === 0) return { bare: ETHERNET_MTU, encapsulated: ETHERNET_MTU - vxlanOverhead("") };
  return {
    bare: Math.min(...paths.map(({ bare }) => bare)),
    encapsulated: Math.min(...paths.map(({ encapsulated }) => encapsulated)),
  };
}

/** `path`: what there is between the nodes. */
export function networkEntry(network: Network, { path }: { readonly path: PathMtu }): NetworkEntry {
  const { spec } = network;
  const mtu = spec !== undefined && isDirect(spec) ? path.bare : path.encapsulated;
  return {
    id: network.id,
    name: spec?.name ?? "",
    driver: spec?.driver ?? "",
    vni: network.vni,
    subnets: network.ipam.map(({ subnet }) => subnet),
    gateways: network.ipam.map(({ gateway }) => gateway),
    internal: spec?.internal ?? false,
    ingress: spec?.ingress ?? false,
    // What a device of the nodes is in has its own.
    mtu: network.mtu === 0 && spec?.driver !== MACVLAN_DRIVER ? mtu : Math.min(network.mtu, mtu),
    options: spec?.options ?? {},
  };
}

/** `port`: the cluster's setting; 0: the registered one. */
export function nodeEntry(node: WholeNode, { port }: { readonly port: number }): NodeEntry {
  return {
    id: node.id,
    hostname: node.description.hostname,
    dataPathAddr: nodeAddress(node),
    dataPathPort: port === 0 ? DATA_PATH_PORT : port,
    ingressAddresses: node.ingressAddresses,
  };
}

/** Where its encapsulated packets go: what it says, else where its session comes from. */
function nodeAddress({ description, status }: WholeNode): string {
  const addr = description.dataPath?.addr ?? "";
  return addr === "" ? status.addr : addr;
}

/** `tasks`: all of the service. */
export function serviceEntry(service: WholeService, tasks: readonly WholeTask[]): ServiceEntry {
  const { endpoint, spec } = service;
  const earlier = earlierNetworks(service, tasks);
  const aliases = aliasesOf([...spec.task.networks, ...earlier]);
  const current = new Set(spec.task.networks.map(({ target }) => target));
  return {
    id: service.id,
    name: spec.name,
    mode: spec.endpoint.mode,
    virtualAddresses: endpoint?.virtualAddresses ?? [],
    ports: (endpoint?.ports ?? []).filter(isIngressPort),
    aliases: [...new Map(aliases.map((alias) => [`${alias.networkId}/${alias.name}`, alias])).values()],
    leavingNetworkIds: [...new Set(earlier.map(({ target }) => target))].filter((id) => !current.has(id)),
  };
}

/** The networks of each earlier version of the service that still has an endpoint, oldest version first. */
function earlierNetworks(service: WholeService, tasks: readonly WholeTask[]): readonly NetworkAttachmentConfig[] {
  const versions = new Map<number, readonly NetworkAttachmentConfig[]>();
  for (const task of tasks)
    if (task.specVersion !== service.specVersion && isEndpoint(task))
      versions.set(task.specVersion, task.spec.networks);
  return [...versions].sort(([a], [b]) => a - b).flatMap(([, networks]) => networks);
}

function aliasesOf(networks: readonly NetworkAttachmentConfig[]): readonly NetworkAlias[] {
  return networks.flatMap(({ target, aliases }) => aliases.map((name) => ({ networkId: target, name })));
}

export interface EndpointFacts {
  /** The node that it runs on; undefined: it was removed. */
  readonly node: WholeNode | undefined;
  /** The host was silent when a new leader asked. */
  readonly isHostGone: boolean;
  /** Its agent is about to stop it. */
  readonly withdrawn: boolean;
  /** Its agent says that it runs, which is not written yet. */
  readonly announced: boolean;
}

export function endpointEntry(
  task: WholeTask,
  { node, isHostGone, withdrawn, announced }: EndpointFacts,
): EndpointEntry {
  const state = node?.status.state;
  const isThere = state === NodeStatus_State.READY || (state === NodeStatus_State.UNKNOWN && !isHostGone);
  const runs = (task.status.state === TaskState.RUNNING || announced) && wantsToRun(task.desiredState);
  return {
    taskId: task.id,
    serviceId: task.serviceId,
    nodeId: task.nodeId,
    slot: task.slot,
    name: `${taskName(task)}.${task.id}`,
    hostname: node === undefined ? "" : hostnameOn(task, node),
    addresses: task.networks.flatMap(({ networkId, addresses }) =>
      addresses.map((address) => ({ networkId, address })),
    ),
    aliases: [],
    serving: runs && !withdrawn && isThere,
    // A kept task is reached as the service entry says that its node reported.
    routes:
      task.kept === undefined
        ? { ports: task.ports.filter(isIngressPort), aliases: aliasesOf(task.spec.networks) }
        : undefined,
    starting: !runs && !withdrawn && isThere && task.desiredState === TaskState.RUNNING,
  };
}

function hostnameOn(task: WholeTask, { description }: WholeNode): string {
  try {
    return hostnameOf(task, { ...description, platform: description.platform ?? { architecture: "", os: "" } });
  } catch (error) {
    // The node rejects such a task, with the reason.
    if (isSwarmError(error, "InvalidArgument")) return "";
    throw error;
  }
}

export function attachmentEntry(attachment: WholeAttachment, node: WholeNode | undefined): EndpointEntry {
  const { id: taskId, networkId, nodeId } = attachment;
  const [name = "", ...aliases] = attachment.names;
  const addresses = attachment.addresses.map((address) => ({ networkId, address }));
  // An alias may be that of containers on other nodes too, which are there.
  const serving = node !== undefined && node.status.state !== NodeStatus_State.DOWN;
  return {
    taskId,
    serviceId: "",
    nodeId,
    slot: 0,
    name,
    hostname: "",
    addresses,
    aliases: serving ? aliases : [],
    serving,
    routes: undefined,
    starting: false,
  };
}

/** Where an endpoint is. */
export interface Place {
  readonly nodeId: string;
  readonly networkIds: readonly string[];
}

/** Undefined: it is no endpoint now. */
export function placeOf(object: WholeTask | WholeAttachment): Place | undefined {
  const { nodeId } = object;
  if ("networkId" in object)
    return object.addresses.length > 0 ? { nodeId, networkIds: [object.networkId] } : undefined;
  return isEndpoint(object) ? { nodeId, networkIds: object.networks.map(({ networkId }) => networkId) } : undefined;
}

/** On a node and not ended: what it has of addresses is in use there. */
function isEndpoint(task: WholeTask): boolean {
  const { state } = task.status;
  return task.networks.length > 0 && task.nodeId !== "" && state >= TaskState.ASSIGNED && !isEnded(state);
}

/** Ids of the networks that the service has a name, an address or tasks on. */
export function networksOf(service: WholeService, tasks: readonly WholeTask[]): readonly string[] {
  const ids = [
    ...(service.endpoint?.virtualAddresses ?? []).map(({ networkId }) => networkId),
    ...[...service.spec.task.networks, ...earlierNetworks(service, tasks)].map(({ target }) => target),
  ];
  return [...new Set(ids)];
}

export function isPublished(service: WholeService): boolean {
  return (service.endpoint?.ports ?? []).some(isIngressPort);
}
