// Converts stored objects to network table entries, which hold only what agents need. Pure.

import { unlessInvalid } from "../../../../proto/base/errors.ts";
import { familyOf, ipBytes, ipText } from "../../../../proto/base/ip.ts";
import type {
  EndpointDiscovery,
  EndpointEntry,
  NetworkAlias,
  NetworkEntry,
  NodeEntry,
  ServiceDiscovery,
  ServiceEntry,
} from "../../../../proto/gen/networks.ts";
import { type Network, NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { type ClusterSpec, EndpointSpec_Mode, type NetworkAttachmentConfig } from "../../../../proto/gen/specs.ts";
import type { TunnelEntry } from "../../../../proto/gen/tunnel.ts";
import { MACVLAN_DRIVER, isDirect, vxlanOverhead } from "../../../../proto/model/network/driver.ts";
import { isEncrypted, tunnelOverhead } from "../../../../proto/model/network/encryption.ts";
import { isDown } from "../../../../proto/model/node.ts";
import type {
  NormalizedAttachment,
  NormalizedNode,
  NormalizedService,
  NormalizedTask,
} from "../../../../proto/model/objects.ts";
import { peakReplicas } from "../../../../proto/model/service/autoscale.ts";
import { hostnameOf } from "../../../../proto/model/task/template-context.ts";
import { isIngressPort } from "../../../../proto/model/network/port.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { TaskState, isTerminal, wantsToRun } from "../../../../proto/model/task/state.ts";
import { clusterAttachments } from "../../../../proto/model/task/networks.ts";
import { awaitsPorts, servesOpenPorts } from "../../../../proto/model/routes/closed-ports.ts";
import { composeNameOf, hasHostnamesOn } from "../../../../proto/model/network/discovery.ts";
import { nodeAddress } from "../../../../proto/model/network/node-address.ts";

/** The IANA port for VXLAN. */
const DATA_PATH_PORT = 4_789;
const ETHERNET_MTU = 1_500;
/** The IPv6 minimum. A node that reports less limits only its own networks and must not lower the MTU for all nodes. */
const MTU_MIN = 1_280;

/** The largest packet in bytes that every pair of nodes can carry, by what wraps it. */
export interface PathMtu {
  readonly encapsulated: number;
  readonly bare: number;
  /** Inside WireGuard, before VXLAN. */
  readonly tunnel: number;
}

export function pathMtu(nodes: readonly NormalizedNode[]): PathMtu {
  const paths = nodes.map((node) => {
    const mtu = node.description.dataPath?.mtu ?? 0;
    const bare = mtu === 0 ? ETHERNET_MTU : Math.max(MTU_MIN, mtu);
    return mtuOver(bare, nodeAddress(node));
  });
  if (paths.length === 0) return mtuOver(ETHERNET_MTU, "");
  return {
    bare: Math.min(...paths.map(({ bare }) => bare)),
    encapsulated: Math.min(...paths.map(({ encapsulated }) => encapsulated)),
    // The tunnel's overhead is larger over IPv6, and such a node may send to the node with the smallest MTU. So the
    // largest overhead is subtracted from the smallest MTU.
    tunnel: Math.min(...paths.map(({ bare }) => bare)) - Math.max(...paths.map(({ bare, tunnel }) => bare - tunnel)),
  };
}

function mtuOver(bare: number, addr: string): PathMtu {
  return { bare, encapsulated: bare - vxlanOverhead(addr), tunnel: bare - tunnelOverhead(addr) };
}

/** What a network's entry depends on besides the network. */
export interface DataPath {
  readonly path: PathMtu;
  readonly cluster: ClusterSpec | undefined;
}

export function networkEntry(network: Network, { cluster, path }: DataPath): NetworkEntry {
  const { spec } = network;
  const encrypted = isEncrypted(spec, cluster);
  const clear = spec !== undefined && isDirect(spec) ? path.bare : path.encapsulated;
  // Addresses inside the tunnel are IPv4.
  const fitting = encrypted ? path.tunnel - vxlanOverhead("") : clear;
  // Below the minimum, the kernel deletes an interface's IPv6 addresses. At it, large VXLAN packets are fragmented.
  const mtu = network.ipam.some(({ subnet }) => subnet.includes(":")) ? Math.max(MTU_MIN, fitting) : fitting;
  return {
    id: network.id,
    name: spec?.name ?? "",
    driver: spec?.driver ?? "",
    vni: network.vni,
    subnets: network.ipam.map(({ subnet }) => subnet),
    gateways: network.ipam.map(({ gateway }) => gateway),
    internal: spec?.internal ?? false,
    ingress: spec?.ingress ?? false,
    // A macvlan network has the MTU of its parent device.
    mtu: network.mtu === 0 && spec?.driver !== MACVLAN_DRIVER ? mtu : Math.min(network.mtu, mtu),
    options: spec?.options ?? {},
    encrypted,
  };
}

export function nodeEntry(
  node: NormalizedNode,
  { cluster, tunnel }: { readonly cluster: ClusterSpec | undefined; readonly tunnel: TunnelEntry | undefined },
): NodeEntry {
  const port = cluster?.dataPathPort ?? 0;
  return {
    id: node.id,
    hostname: node.description.hostname,
    dataPathAddr: nodeAddress(node),
    dataPathPort: port === 0 ? DATA_PATH_PORT : port,
    ingressAddresses: node.ingressAddresses,
    networkIsolation: cluster?.networkIsolation === true,
    ...(tunnel && { tunnel }),
  };
}

/** `tasks` must be all tasks of the service. */
export function serviceEntry(service: NormalizedService, tasks: readonly NormalizedTask[]): ServiceEntry {
  const { endpoint, spec } = service;
  const attachments = clusterAttachments(spec.task);
  const earlier = earlierNetworks(service, tasks);
  // Without a virtual IP or a task, nothing else tells nodes on which networks the service's name is taken.
  const own = spec.endpoint.mode === EndpointSpec_Mode.VIP ? [] : attachments;
  const aliases = [
    ...aliasesOf([...attachments, ...earlier]),
    ...own.map(({ target }) => ({ networkId: target, name: spec.name })),
  ];
  const current = new Set(attachments.map(({ target }) => target));
  return {
    id: service.id,
    name: spec.name,
    mode: spec.endpoint.mode,
    virtualAddresses: endpoint?.virtualAddresses ?? [],
    ports: (endpoint?.ports ?? []).filter(isIngressPort),
    aliases: [...new Map(aliases.map((alias) => [`${alias.networkId}/${alias.name}`, alias])).values()],
    leavingNetworkIds: [...new Set(earlier.map(({ target }) => target))].filter((id) => !current.has(id)),
    ...(spec.task.discovery && { discovery: serviceDiscoveryOf(service, earlier) }),
  };
}

/** An address counts as fixed once no task of an earlier version can have another. */
function serviceDiscoveryOf(
  { spec }: NormalizedService,
  earlier: readonly NetworkAttachmentConfig[],
): ServiceDiscovery {
  const single = (peakReplicas(spec) ?? Infinity) <= 1;
  const fixedAddresses = (single ? clusterAttachments(spec.task) : []).flatMap(({ addresses, target }) =>
    firstSlotAddresses(addresses)
      .filter((address) =>
        earlier.every((each) => each.target !== target || firstSlotAddresses(each.addresses).includes(address)),
      )
      .map((address) => ({ networkId: target, address: ipText(ipBytes(address)) })),
  );
  return { single, fixedAddresses };
}

function firstSlotAddresses(addresses: readonly string[]): readonly string[] {
  return [...Map.groupBy(addresses, familyOf).values()].flatMap((family) => family.slice(0, 1));
}

/** Returns the networks of each earlier service version that still has an endpoint, oldest first. */
function earlierNetworks(
  service: NormalizedService,
  tasks: readonly NormalizedTask[],
): readonly NetworkAttachmentConfig[] {
  const versions = new Map<number, readonly NetworkAttachmentConfig[]>();
  for (const task of tasks)
    if (task.specVersion !== service.specVersion && isEndpoint(task))
      versions.set(task.specVersion, clusterAttachments(task.spec));
  return [...versions].sort(([a], [b]) => a - b).flatMap(([, networks]) => networks);
}

function aliasesOf(networks: readonly NetworkAttachmentConfig[]): readonly NetworkAlias[] {
  return networks.flatMap(({ target, aliases }) => aliases.map((name) => ({ networkId: target, name })));
}

export interface EndpointState {
  /** The task's node, or undefined if it was removed. */
  readonly node: NormalizedNode | undefined;
  /** Whether the host failed a new leader's probe. */
  readonly isHostGone: boolean;
  /** Whether the agent is about to stop the task. */
  readonly withdrawn: boolean;
  /** Whether the agent has reported the task as running, even if that is not stored yet. */
  readonly announced: boolean;
}

export function endpointEntry(
  task: NormalizedTask,
  { node, isHostGone, withdrawn, announced }: EndpointState,
): EndpointEntry {
  const state = node?.status.state;
  const isThere = state === NodeStatus_State.READY || (state === NodeStatus_State.UNKNOWN && !isHostGone);
  const answers = task.status.state === TaskState.RUNNING || announced || servesOpenPorts(task);
  const runs = answers && wantsToRun(task.desiredState);
  const starting = !runs && !withdrawn && isThere && task.desiredState === TaskState.RUNNING;
  const hostname = node === undefined ? "" : hostnameOn(task, node);
  return {
    taskId: task.id,
    serviceId: task.serviceId,
    nodeId: task.nodeId,
    slot: task.slot,
    name: `${taskName(task)}.${task.id}`,
    hostname,
    addresses: task.networks.flatMap(({ networkId, addresses }) =>
      addresses.map((address) => ({ networkId, address })),
    ),
    aliases: [],
    serving: runs && !withdrawn && isThere,
    // A kept task is routed according to the service entry that its node reported.
    routes:
      task.kept === undefined
        ? { ports: task.ports.filter(isIngressPort), aliases: aliasesOf(clusterAttachments(task.spec)) }
        : undefined,
    starting,
    ...(starting && awaitsPorts(task) && { awaitsPorts: true }),
    ...(task.spec.discovery && { hostname: "", discovery: discoveryOf(task, { hostname, starting }) }),
  };
}

function discoveryOf(
  task: NormalizedTask,
  { hostname, starting }: Pick<EndpointEntry, "hostname" | "starting">,
): EndpointDiscovery {
  const service = { name: task.serviceName, labels: task.serviceLabels };
  const aliases = [...new Set([hostname, composeNameOf(service, task.slot)])].filter((name) => name !== "");
  const named = clusterAttachments(task.spec).filter((attachment) => hasHostnamesOn(attachment, service));
  return {
    links: task.spec.discovery?.links ?? {},
    hostnames: aliasesOf(named.map((attachment) => ({ ...attachment, aliases }))),
    started: starting && task.status.state >= TaskState.STARTING,
  };
}

function hostnameOn(task: NormalizedTask, { description }: NormalizedNode): string {
  const platform = description.platform ?? { architecture: "", os: "" };
  // The node rejects a task whose template fails, and reports the reason.
  return unlessInvalid(() => hostnameOf(task, { ...description, platform })) ?? "";
}

export function attachmentEntry(attachment: NormalizedAttachment, node: NormalizedNode | undefined): EndpointEntry {
  const { id: taskId, networkId, nodeId } = attachment;
  const [name = "", ...aliases] = attachment.names;
  const addresses = attachment.addresses.map((address) => ({ networkId, address }));
  // Drop a down node's aliases, because containers on healthy nodes may share them.
  const serving = node !== undefined && !isDown(node);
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

export interface EndpointLocation {
  readonly nodeId: string;
  readonly networkIds: readonly string[];
}

/** Returns undefined if the object is not currently an endpoint. */
export function endpointLocation(object: NormalizedTask | NormalizedAttachment): EndpointLocation | undefined {
  const { nodeId } = object;
  if ("networkId" in object)
    return object.addresses.length > 0 ? { nodeId, networkIds: [object.networkId] } : undefined;
  return isEndpoint(object) ? { nodeId, networkIds: object.networks.map(({ networkId }) => networkId) } : undefined;
}

/** Whether the task is assigned and has not ended, so that its addresses are in use on its node. */
function isEndpoint(task: NormalizedTask): boolean {
  const { state } = task.status;
  return task.networks.length > 0 && task.nodeId !== "" && state >= TaskState.ASSIGNED && !isTerminal(state);
}

/** Returns the ids of the networks on which the service has a name, an address or tasks. */
export function networksOf(service: NormalizedService, tasks: readonly NormalizedTask[]): readonly string[] {
  const ids = [
    ...(service.endpoint?.virtualAddresses ?? []).map(({ networkId }) => networkId),
    ...[...clusterAttachments(service.spec.task), ...earlierNetworks(service, tasks)].map(({ target }) => target),
  ];
  return [...new Set(ids)];
}

export function isPublished(service: NormalizedService): boolean {
  return (service.endpoint?.ports ?? []).some(isIngressPort);
}
