// The mesh configuration that does not depend on tasks or other nodes: addresses, routes, policy rules and sysctls for
// both namespaces. One rule and one route per address family carry the replies to all nodes. Pure.

import type { rtnetlink, rtnetlinkNeighbours, rtnetlinkRouting } from "../../../native/index.ts";
import { networkOf, printCidr, toIpRange } from "../../../proto/base/ip.ts";
import { markOf } from "./ingress-rules.ts";
import { MESH } from "./constants.ts";
import type { MeshPlan } from "./plan.ts";

export interface SpaceConstants {
  /** Indexes of the interfaces that must be up. */
  readonly links: readonly number[];
  readonly addresses: readonly rtnetlink.LinkAddress[];
  readonly neighbours: readonly rtnetlinkNeighbours.Neighbour[];
  readonly routes: readonly rtnetlinkRouting.Route[];
  readonly rules: readonly (rtnetlinkRouting.Rule & { readonly mark: number })[];
}

export interface MeshConstants {
  readonly host: SpaceConstants;
  readonly ingress: SpaceConstants;
}

const LOOPBACK_INDEX = 1;
const RULE_PRIORITY = 100;
/** Ranks below every task route, so that unassigned addresses are reported as unreachable. */
const LAST_METRIC = 4_096;
const AF = { v4: 2, v6: 10 } as const;
/** Conntrack timeout in seconds. It keeps idle UDP clients tracked, so that the server can send first. */
const UDP_STREAM_S = "600";

export function constantsOf(
  plan: MeshPlan,
  devices: { readonly host: number; readonly ingress: number; readonly vxlan: number },
): MeshConstants {
  const { host, ingress, vxlan } = devices;
  const subnet4 = subnetOf(plan.subnets.v4);
  const subnet6 = plan.subnets.v6 === undefined ? undefined : subnetOf(plan.subnets.v6);
  const hasV6 = subnet6 !== undefined;
  const { mask, value } = markOf(plan);
  const rule = {
    priority: RULE_PRIORITY,
    table: MESH.backTable,
    mark: value.readUInt32LE(),
    markMask: mask.readUInt32LE(),
  };
  const own6 = plan.self.address.v6;
  return {
    host: {
      links: [host],
      addresses: [
        { index: host, address: MESH.host.v4, prefix: 30 },
        ...(hasV6
          ? [
              { index: host, address: MESH.host.linkLocal, prefix: 64 },
              { index: host, address: MESH.host.v6, prefix: 128 },
            ]
          : []),
      ],
      neighbours: [],
      routes: [
        { to: subnet4, via: MESH.ingress.v4, index: host, onlink: true },
        ...(hasV6 ? [{ to: subnet6, via: MESH.ingress.linkLocal, index: host }] : []),
      ],
      rules: [],
    },
    ingress: {
      links: [LOOPBACK_INDEX, ingress, vxlan],
      addresses: [
        { index: ingress, address: MESH.ingress.v4, prefix: 30 },
        { index: vxlan, address: plan.self.address.v4, prefix: 32 },
        ...(hasV6 ? [{ index: ingress, address: MESH.ingress.linkLocal, prefix: 64 }] : []),
        ...(hasV6 && own6 !== undefined ? [{ index: vxlan, address: own6, prefix: 128 }] : []),
      ],
      neighbours: [
        { index: vxlan, address: MESH.wayBack.v4, mac: MESH.wayBack.mac },
        ...(hasV6 ? [{ index: vxlan, address: MESH.wayBack.v6, mac: MESH.wayBack.mac }] : []),
      ],
      routes: [
        { to: "0.0.0.0/0", via: MESH.host.v4, index: ingress, onlink: true },
        { to: "0.0.0.0/0", via: MESH.wayBack.v4, index: vxlan, onlink: true, table: MESH.backTable },
        { to: subnet4, type: "unreachable", metric: LAST_METRIC },
        ...(hasV6
          ? ([
              { to: "::/0", via: MESH.host.linkLocal, index: ingress },
              { to: `${MESH.host.v6}/128`, via: MESH.host.linkLocal, index: ingress },
              { to: "::/0", via: MESH.wayBack.v6, index: vxlan, onlink: true, table: MESH.backTable },
              { to: subnet6, type: "unreachable", metric: LAST_METRIC },
            ] as const)
          : []),
      ],
      rules: [{ family: AF.v4, ...rule }, ...(hasV6 ? [{ family: AF.v6, ...rule }] : [])],
    },
  };
}

/** Names are relative to /proc/sys. */
export function hostSettings(): readonly (readonly [string, string])[] {
  return [
    [`net/ipv6/conf/${MESH.hostDevice}/disable_ipv6`, "0"],
    // Ignore router advertisements here, even if the host accepts them on other interfaces.
    [`net/ipv6/conf/${MESH.hostDevice}/accept_ra`, "0"],
    // Allows 127.0.0.1 as a client on this interface only. A rule drops inbound connections to 127.0.0.0/8.
    [`net/ipv4/conf/${MESH.hostDevice}/route_localnet`, "1"],
  ];
}

export function ingressSettings(): readonly (readonly [string, string])[] {
  return [
    ["net/ipv4/ip_forward", "1"],
    ["net/ipv6/conf/all/forwarding", "1"],
    // Nearly every packet is forwarded, so looking for its socket before routing it is wasted work.
    ["net/ipv4/ip_early_demux", "0"],
    // Routing is asymmetric: client packets arrive on a different interface than the route to the client uses.
    ...["all", "default", MESH.vxlan, MESH.ingressDevice].map(
      (name) => [`net/ipv4/conf/${name}/rp_filter`, "0"] as const,
    ),
    ...["all", "default"].map((name) => [`net/ipv4/conf/${name}/send_redirects`, "0"] as const),
    ...[MESH.vxlan, MESH.ingressDevice].map((name) => [`net/ipv6/conf/${name}/disable_ipv6`, "0"] as const),
    // Errors and resets that this namespace generates follow the return path of the packet that caused them.
    ["net/ipv4/fwmark_reflect", "1"],
    ["net/ipv6/fwmark_reflect", "1"],
    ["net/netfilter/nf_conntrack_udp_timeout_stream", UDP_STREAM_S],
  ];
}

/** Clears the host bits of a CIDR, as the kernel lists it. */
export function subnetOf(cidr: string): string {
  return printCidr(networkOf(toIpRange(cidr)));
}
