// Which container is on which network, with which addresses and under which names. Pure.

import type { NetworkEntry } from "../../../proto/gen/networks.ts";
import { bare } from "../names/dns-names.ts";
import type { NameRecord } from "../names/network-names.ts";
import { BRIDGE, isPredefined } from "./network.ts";
import type { Endpoint } from "./types.ts";

/** One container on one network. */
export interface Member {
  readonly id: string;
  readonly containerId: string;
  readonly network: NetworkEntry;
  readonly scope: "local" | "swarm";
  /** CIDR form; the IPv4 one first. None on `host` and `none`. */
  readonly addresses: readonly string[];
  readonly mac: string;
  /** The container's name first. */
  readonly names: readonly string[];
  /** What it alone calls others there: "container:alias". */
  readonly links: readonly string[];
  /** In the container; empty: the next "eth". */
  readonly device: string;
  /** The way out is by the highest. */
  readonly priority: number;
  /** Nobody asked for it: the default bridge as the way out of a container that is on overlays alone. */
  readonly isHidden: boolean;
}

export class Members {
  /** By network, then by id. */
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

  /** "NAME.NETWORK" is a name too. Containers that share an alias are all in the answer. */
  find(name: string, { links, network }: Member): NameRecord | undefined {
    const asked = name.toLowerCase().replace(/\.$/, "");
    const link = links.map((each) => each.toLowerCase().split(":")).find((names) => names.includes(asked));
    if (link === undefined && network.id === BRIDGE.id) return undefined;
    const wanted = link?.[0] ?? asked;
    const suffix = `.${network.name.toLowerCase()}`;
    const spellings = wanted.endsWith(suffix) ? [wanted, wanted.slice(0, -suffix.length)] : [wanted];
    const found = this.on(network.id).filter(({ names }) =>
      names.some((each) => spellings.includes(each.toLowerCase())),
    );
    if (found.length === 0) return undefined;
    return { addresses: found.flatMap(({ addresses }) => addresses.map(bare)), lasting: false };
  }

  reverse(address: string, { network }: Member): string | undefined {
    const name = this.on(network.id).find(({ addresses }) => addresses.map(bare).includes(address))?.names[0];
    return name === undefined ? undefined : `${name}.${network.name}`;
  }
}

/** Whether it is there by a veth into a bridge of this machine. */
export function isBridged({ addresses, scope }: Member): boolean {
  return scope === "local" && addresses.length > 0;
}

/** As with Docker, the default bridge has no names but those of links. */
export function hasNames({ addresses, links, network }: Member): boolean {
  return addresses.length > 0 && (network.id !== BRIDGE.id || links.length > 0);
}

/** A container's address that it goes out by and that its published ports lead to, and the gateway there: IPv4, then IPv6 if it has any. */
export function waysOut(members: readonly Member[]): readonly { readonly address: string; readonly via: string }[] {
  const open = members
    .filter((each) => isBridged(each) && !each.network.internal)
    .sort((a, b) => b.priority - a.priority);
  return [0, 1].flatMap((family) => {
    const member = open.find(({ addresses }) => addresses.length > family);
    const [address, via] = [member?.addresses[family], member?.network.gateways[family]];
    return address === undefined || via === undefined ? [] : [{ address: bare(address), via }];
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
