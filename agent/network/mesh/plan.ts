// Computes this node's desired routing mesh from the network table: the other nodes, the location of each task on the
// ingress network, and the backends of each published port. Pure.

import { cached } from "../../../proto/base/cached.ts";
import { ipBytes, ipText, parseAddress, printAddress, stripPrefixLength, toIpRange } from "../../../proto/base/ip.ts";
import { type EndpointEntry, type NetworkEntry, type NodeEntry } from "../../../proto/gen/networks.ts";
import { type PortConfig, PortConfig_PublishMode } from "../../../proto/gen/specs.ts";
import { type ProtocolName, protocolName } from "../../../proto/model/network/port.ts";
import type { NetworkTable } from "../component.ts";
import { parseSubnet } from "../bridge/subnet.ts";
import { tunnelAddressOf } from "../tunnel/access.ts";

/** Addresses without prefix lengths. `v6` is absent if the network has no IPv6. */
export interface AddressPair {
  readonly v4: string;
  readonly v6?: string;
}

/** Another node on the ingress network. */
export interface MeshPeer {
  readonly id: string;
  /** Its address on the ingress network. */
  readonly address: string;
  /** The link-local address that IPv6 routes use as the next hop. */
  readonly linkLocal: string;
  readonly mac: string;
  /** Its data path address, the source and destination of its unencrypted VXLAN packets. */
  readonly underlay: string;
  /** Its address in the tunnel, if it has one. */
  readonly tunnelAddress?: string;
}

/** A task on another node. */
export interface MeshRemote {
  readonly address: AddressPair;
  readonly peer: MeshPeer;
  readonly serving: boolean;
}

export interface MeshPort {
  readonly protocol: ProtocolName;
  readonly port: number;
  /** The backends in round-robin order. If there are none, clients are rejected immediately. */
  readonly backends: readonly { readonly address: AddressPair; readonly port: number }[];
  /** Local addresses on which a host process has bound the port. */
  readonly kept?: readonly string[];
}

export interface MeshPlan {
  readonly self: { readonly address: AddressPair; readonly mac: string };
  /** In CIDR notation. */
  readonly subnets: AddressPair;
  /** In bytes. */
  readonly mtu: number;
  readonly vni: number;
  /** Packets for other nodes go through the tunnel. */
  readonly encrypted?: true;
  readonly peers: readonly MeshPeer[];
  readonly remotes: readonly MeshRemote[];
  /** Addresses of all tasks on the network, on any node. */
  readonly addresses: readonly AddressPair[];
  /** Sorted by port, then protocol. */
  readonly ports: readonly MeshPort[];
  /** The VNIs of all cluster networks that this node knows. */
  readonly vnis: readonly number[];
  /** Tasks cannot reach each other by their ingress addresses. */
  readonly isIsolated: boolean;
}

/** The last two bytes of a node's address are its conntrack zone, so the network can be no larger than a /16. */
const PREFIX_MIN = 16;
/** Parsed addresses. A table replaces an entry when it changes, and most entries are the same in the next plan. */
const PEERS = new WeakMap<NodeEntry, OrderedPeer | undefined>();
const PLACED = new WeakMap<NetworkEntry, WeakMap<EndpointEntry, Placed | undefined>>();

/** Returns undefined if there is no ingress network or this node has no address on it yet. */
export function planMesh(table: NetworkTable, nodeId: string): MeshPlan | undefined {
  const network = [...table.networks.values()].find((each) => each.ingress);
  const own = table.nodes.get(nodeId);
  if (network === undefined || own === undefined) return undefined;
  const subnets = pairOf(network.subnets);
  const address = addressOf(own);
  if (subnets === undefined || address === undefined || parseSubnet(subnets.v4).prefix < PREFIX_MIN) return undefined;
  const peers = new Map<string, OrderedPeer>();
  for (const node of table.nodes.values()) {
    const peer = node.id === nodeId ? undefined : cached(PEERS, node, peerOf);
    if (peer !== undefined) peers.set(node.id, peer);
  }
  const placed = cached(PLACED, network, () => new WeakMap());
  const endpoints = [...table.endpoints.values()]
    .flatMap((entry) => cached(placed, entry, () => place(entry, network)) ?? [])
    .sort((a, b) => a.order - b.order);
  const remotes = endpoints.flatMap((each) => {
    const peer = peers.get(each.entry.nodeId)?.peer;
    return peer === undefined ? [] : [{ address: each.address, peer, serving: each.entry.serving }];
  });
  const turn = toNumber(address.v4);
  return {
    self: { address, mac: macOf(address.v4) },
    subnets,
    mtu: network.mtu,
    vni: network.vni,
    ...(network.encrypted ? { encrypted: true } : {}),
    peers: [...peers.values()].sort((a, b) => a.order - b.order).map(({ peer }) => peer),
    remotes,
    isIsolated: own.networkIsolation,
    addresses: endpoints.map((each) => each.address),
    ports: portsOf({ services: table.services, endpoints, turn }),
    vnis: [...new Set([...table.networks.values()].map(({ vni }) => vni).filter((vni) => vni > 0))].sort(
      compareNumbers,
    ),
  };
}

/** Strips IPv6 from a plan, for kernels that lack it. */
export function withoutV6(plan: MeshPlan): MeshPlan {
  const bareV4 = ({ v4 }: AddressPair): AddressPair => ({ v4 });
  return {
    ...plan,
    self: { ...plan.self, address: bareV4(plan.self.address) },
    subnets: bareV4(plan.subnets),
    remotes: plan.remotes.map((remote) => ({ ...remote, address: bareV4(remote.address) })),
    addresses: plan.addresses.map(bareV4),
    ports: plan.ports.map((port) => ({
      ...port,
      backends: port.backends.map((backend) => ({ ...backend, address: bareV4(backend.address) })),
    })),
  };
}

/** Returns all task addresses of both families, formatted as the kernel lists them. */
export function addressTexts(plan: MeshPlan): readonly string[] {
  return plan.addresses.flatMap(({ v4, v6 }) => (v6 === undefined ? [v4] : [v4, v6]));
}

interface Placed {
  readonly entry: EndpointEntry;
  readonly address: AddressPair;
  /** The IPv4 address as a number. */
  readonly order: number;
}

interface OrderedPeer {
  readonly peer: MeshPeer;
  readonly order: number;
}

function place(entry: EndpointEntry, network: NetworkEntry): Placed | undefined {
  const address = pairOf(addressesOn(entry, network));
  return address && { entry, address, order: toNumber(address.v4) };
}

type Backend = MeshPort["backends"][number];

/**
 * Each task is a backend for its own ports, so a port stays published while a task of an earlier spec serves it. A port
 * routes to only one service, preferring the one that currently publishes it. `turn` offsets the round-robin order, so
 * that the nodes do not all send their first client to the same task.
 */
function portsOf(from: {
  readonly services: NetworkTable["services"];
  readonly endpoints: readonly Placed[];
  readonly turn: number;
}): readonly MeshPort[] {
  const ports = new Map<string, MeshPort & { readonly serviceId: string; readonly backends: Backend[] }>();
  /** Returns undefined if the port belongs to another service. */
  const backendsOf = (config: PortConfig, serviceId: string): Backend[] | undefined => {
    const port = { protocol: protocolName(config.protocol), port: config.publishedPort };
    const known = ports.get(portKey(port)) ?? { ...port, serviceId, backends: [] };
    ports.set(portKey(port), known);
    return known.serviceId === serviceId ? known.backends : undefined;
  };
  for (const service of from.services.values())
    for (const port of service.ports.filter(isMeshPort)) backendsOf(port, service.id);
  for (const { entry, address } of from.endpoints) {
    if (!entry.serving) continue;
    const own = (entry.routes ?? from.services.get(entry.serviceId))?.ports ?? [];
    for (const port of own.filter(isMeshPort))
      backendsOf(port, entry.serviceId)?.push({ address, port: port.targetPort });
  }
  return [...ports.values()]
    .map(({ backends, protocol, port }) => ({ protocol, port, backends: rotated(backends, from.turn) }))
    .sort((a, b) => compareNumbers(a.port, b.port) || (a.protocol < b.protocol ? -1 : 1));
}

/** Returns a key such as "tcp_8080". */
export function portKey(port: Pick<MeshPort, "protocol" | "port">): string {
  return `${port.protocol}_${port.port}`;
}

export function isMeshPort(port: PortConfig): boolean {
  return port.publishMode === PortConfig_PublishMode.INGRESS && port.publishedPort !== 0;
}

/** Picks one address per family, keeping any prefix length. Returns undefined if there is no IPv4 address. */
export function pairOf(texts: readonly string[]): AddressPair | undefined {
  const [v4, v6] = [texts.find((text) => !text.includes(":")), texts.find((text) => text.includes(":"))];
  if (v4 === undefined) return undefined;
  return v6 === undefined ? { v4 } : { v4, v6: normal(v6) };
}

/** Returns the shortest form, as the kernel lists it. */
function normal(cidr: string): string {
  const [address = "", ...prefix] = cidr.split("/");
  return [ipText(ipBytes(address)), ...prefix].join("/");
}

function addressOf(node: NodeEntry): AddressPair | undefined {
  return pairOf(node.ingressAddresses.map(stripPrefixLength));
}

/** Returns the addresses without prefix lengths. */
export function addressesOn(entry: Pick<EndpointEntry, "addresses">, network: NetworkEntry): readonly string[] {
  return entry.addresses.filter((each) => each.networkId === network.id).map((each) => stripPrefixLength(each.address));
}

function peerOf(node: NodeEntry): OrderedPeer | undefined {
  const address = addressOf(node)?.v4;
  const underlay = parseAddress(node.dataPathAddr);
  if (address === undefined || underlay === undefined) return undefined;
  const tunnelAddress = tunnelAddressOf(node);
  const peer = {
    id: node.id,
    address,
    linkLocal: linkLocalOf(address),
    mac: macOf(address),
    underlay: printAddress(underlay),
    ...(tunnelAddress === undefined ? {} : { tunnelAddress }),
  };
  return { peer, order: toNumber(address) };
}

/** Follows Docker's convention of 02:42 plus the four address bytes. The mesh derives the return path from it. */
export function macOf(address: string): string {
  return ["02", "42", ...[...ipBytes(address)].map((byte) => byte.toString(16).padStart(2, "0"))].join(":");
}

/** Returns fe80:: with the four address bytes at the end. */
export function linkLocalOf(address: string): string {
  const value = toNumber(address);
  return `fe80::${(value >>> 16).toString(16)}:${(value & 0xffff).toString(16)}`;
}

function toNumber(ipv4Address: string): number {
  return Number(toIpRange(ipv4Address).address);
}

/** Rotates the list to start at index `by`. */
export function rotated<T>(items: readonly T[], by: number): readonly T[] {
  const first = items.length === 0 ? 0 : by % items.length;
  return [...items.slice(first), ...items.slice(0, first)];
}

function compareNumbers(a: number, b: number): number {
  return a - b;
}
