// Builds the Ethernet frames with which one container would pass for another, in the notation of send-as.c.

import { ipBytes } from "../../../proto/base/ip.ts";

export interface Station {
  readonly mac: string;
  readonly v4: string;
  readonly v6: string;
}

const hex = (address: string): string => Buffer.from(ipBytes(address)).toString("hex");
const word = (number: number): string => number.toString(16).padStart(4, "0");

/** `own` frames are ordinary, and `forged` ones claim to be `victim` or a router. All go to `peer`. */
export function framesOf({
  own,
  peer,
  victim,
}: Readonly<Record<"own" | "peer" | "victim", Station>>): Readonly<Record<"own" | "forged", Record<string, string>>> {
  const frame = (type: string, body: string, { mac = own.mac, protocol = type } = {}): string =>
    `${protocol}:${`${peer.mac}${mac}`.replaceAll(":", "")}${type}${body}`;
  const v4 = (from: string): string => `4500001c000000004011ffff${hex(from)}${hex(peer.v4)}0001000100080000`;
  const arp = (from: string): string =>
    `0001080006040001${own.mac.replaceAll(":", "")}${hex(from)}000000000000${hex(peer.v4)}`;
  const v6 = (from: string, next: string, body: string): string =>
    frame("86dd", `60000000${word(body.length / 2)}${next}ff${hex(from)}${hex(peer.v6)}${body}`);
  const icmp = (type: string, target: string): string => `${type}00000020000000${hex(target)}`;
  return {
    own: {
      IPv4: frame("0800", v4(own.v4)),
      ARP: frame("0806", arp(own.v4)),
      IPv6: v6(own.v6, "11", "0001000100080000"),
      "neighbor advertisement": v6(own.v6, "3a", icmp("88", own.v6)),
    },
    forged: {
      MAC: frame("0800", v4(own.v4), { mac: victim.mac }),
      IPv4: frame("0800", v4(victim.v4)),
      "IPv4 in VLAN 0": frame("8100", `00000800${v4(victim.v4)}`),
      "IPv4 sent as ARP": frame("0800", `${v4(victim.v4).slice(0, 28)}${hex(own.v4)}000000000000`, {
        protocol: "0806",
      }),
      ARP: frame("0806", arp(victim.v4)),
      IPv6: v6(victim.v6, "11", "0001000100080000"),
      "the gateway's link-local address": v6("fe80::1", "11", "0001000100080000"),
      "neighbor solicitation": v6(victim.v6, "3a", icmp("87", peer.v6)),
      "neighbor advertisement": v6(own.v6, "3a", icmp("88", victim.v6)),
      "neighbor advertisement behind options": v6(own.v6, "3c", `3a00010400000000${icmp("88", victim.v6)}`),
      "router advertisement": v6(own.v6, "3a", icmp("86", "::")),
      redirect: v6(own.v6, "3a", icmp("89", own.v6)),
    },
  };
}
