// Tracks which containers are on each network, with their addresses and DNS names. Pure.

import { stripPrefixLength } from "../../../proto/base/ip.ts";
import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import type { NameRecord } from "../dns/network-names.ts";
import { BRIDGE, isPredefined } from "./network.ts";
import type { Endpoint } from "./types.ts";

/** One container on one network. */
export interface Member {
  readonly id: string;
  readonly containerId: string;
  readonly network: NetworkEntry;
  readonly scope: "local" | "swarm";
  /** In CIDR notation, IPv4 first. Empty on `host` and `none`. */
  readonly addresses: readonly string[];
  readonly mac: string;
  /** The container's name first. */
  readonly names: readonly string[];
  /** Links ("container:alias"), which only this container can resolve. */
  readonly links: readonly string[];
  /** The interface name in the container, or empty for the next free "ethN". */
  readonly device: string;
  /** The attachment with the highest priority provides the default route. */
  readonly priority: number;
  /** Set for the implicit default bridge attachment that gives an overlay-only container external access. */
  readonly isHidden: boolean;
}

export class Members {
  /** Keyed by network ID, then member ID. */
  readonly #members = new Map<string, Map<string, Member>>();

  put(member: Member): void {
    const { id } = member.network;
    this.#members.set(id, (this.#members.get(id) ?? new Map<string, Member>()).set(member.id, member));
  }

  drop({ id, network }: Member): void {
    const members = this.#members.get(network.id);
    if (members?.delete(id) === true && members.size === 0) this.#members.delete(network.id);
  }

  on(networkId: string): readonly Member[] {
    return [...(this.#members.get(networkId)?.values() ?? [])];
  }

  all(): readonly Member[] {
    return [...this.#members.keys()].flatMap((id) => this.on(id));
  }

  /** Also resolves "NAME.NETWORK". Returns all containers that share an alias. */
  find(name: string, member: Member): NameRecord | undefined {
    const { network } = member;
    const linked = linkTarget(name, member);
    if (linked === undefined && network.id === BRIDGE.id) return undefined;
    const wanted = linked ?? name.toLowerCase().replace(/\.$/, "");
    const suffix = `.${network.name.toLowerCase()}`;
    const spellings = wanted.endsWith(suffix) ? [wanted, wanted.slice(0, -suffix.length)] : [wanted];
    const found = this.on(network.id).filter(({ names }) =>
      names.some((each) => spellings.includes(each.toLowerCase())),
    );
    if (found.length === 0) return undefined;
    return { addresses: found.flatMap(({ addresses }) => addresses.map(stripPrefixLength)), lasting: false };
  }

  reverse(address: string, { network }: Member): string | undefined {
    const name = this.on(network.id).find(({ addresses }) => addresses.map(stripPrefixLength).includes(address))
      ?.names[0];
    return name === undefined ? undefined : `${name}.${network.name}`;
  }
}

/** Returns the lower-case name of the container that the member has linked under this name. */
export function linkTarget(name: string, { links }: Member): string | undefined {
  const requested = name.toLowerCase().replace(/\.$/, "");
  return links.map((each) => each.toLowerCase().split(":")).find((names) => names.includes(requested))?.[0];
}

/** Whether the container is attached through a veth to a bridge on this host. */
export function isBridged({ addresses, scope }: Member): boolean {
  return scope === "local" && addresses.length > 0;
}

/** As in Docker, only links resolve on the default bridge. */
export function hasNames({ addresses, links, network }: Member): boolean {
  return addresses.length > 0 && (network.id !== BRIDGE.id || links.length > 0);
}

/**
 * Returns the address and gateway of a container's default route, for IPv4 and then IPv6 if it has any. Published ports
 * forward to the same addresses.
 */
export function defaultRoutesOf(
  members: readonly Member[],
): readonly { readonly address: string; readonly via: string }[] {
  const open = members
    .filter((each) => isBridged(each) && !each.network.internal)
    .sort((a, b) => b.priority - a.priority);
  return [0, 1].flatMap((family) => {
    const member = open.find(({ addresses }) => addresses.length > family);
    const [address, via] = [member?.addresses[family], member?.network.gateways[family]];
    return address === undefined || via === undefined ? [] : [{ address: stripPrefixLength(address), via }];
  });
}

export function endpointOf(
  member: Omit<Member, "containerId" | "links" | "device" | "priority" | "isHidden">,
): Endpoint {
  const { id, mac, network } = member;
  const [address = "", addressV6 = ""] = member.addresses;
  const [gateway = "", gatewayV6 = ""] = member.scope === "local" && !network.internal ? network.gateways : [];
  const dnsNames = isPredefined(network) ? [] : member.names;
  return {
    id,
    networkId: network.id,
    networkName: network.name,
    address,
    addressV6,
    gateway,
    gatewayV6,
    mac,
    dnsNames,
  };
}
