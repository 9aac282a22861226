// What of the mesh is the same whatever tasks and other nodes there are: addresses, routes, rules and settings of the two namespaces.
// Answers find their way by one rule and one route a family, for all nodes. Pure.

import type { rtnetlink, rtnetlinkNeighbours, rtnetlinkRouting } from "../../../native/index.ts";
import { networkOf, printCidr, toIpRange } from "../../../proto/base/ip.ts";
import { markOf } from "./mesh-ingress-rules.ts";
import { MESH } from "./mesh-names.ts";
import type { MeshPlan } from "./mesh-plan.ts";

export interface SpaceConstants {
  /** Indexes of devices that are up. */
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
/** After every route to a task: what leads to no task is told so. */
const LAST_METRIC = 4_096;
const AF = { v4: 2, v6: 10 } as const;
/** UDP clients that are silent for long are known still, so that a server can speak first (seconds). */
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

/** Below /proc/sys. */
export function hostSettings(): readonly (readonly [string, string])[] {
  return [
    ["net/ipv4/ip_forward", "1"],
    ["net/ipv6/conf/all/forwarding", "1"],
    [`net/ipv6/conf/${MESH.hostDevice}/disable_ipv6`, "0"],
    // Nobody there is a router, whatever this node listens to elsewhere.
    [`net/ipv6/conf/${MESH.hostDevice}/accept_ra`, "0"],
    // 127.0.0.1 as a client: its packets leave by this device alone, and a rule keeps others from coming in by it.
    [`net/ipv4/conf/${MESH.hostDevice}/route_localnet`, "1"],
  ];
}

export function ingressSettings(): readonly (readonly [string, string])[] {
  return [
    ["net/ipv4/ip_forward", "1"],
    ["net/ipv6/conf/all/forwarding", "1"],
    // Clients' packets come in by other devices than routes to them lead out by.
    ...["all", "default", MESH.vxlan, MESH.ingressDevice].map(
      (name) => [`net/ipv4/conf/${name}/rp_filter`, "0"] as const,
    ),
    ...["all", "default"].map((name) => [`net/ipv4/conf/${name}/send_redirects`, "0"] as const),
    ...[MESH.vxlan, MESH.ingressDevice].map((name) => [`net/ipv6/conf/${name}/disable_ipv6`, "0"] as const),
    // Errors and resets that this namespace itself sends find the way of the packet that they answer.
    ["net/ipv4/fwmark_reflect", "1"],
    ["net/ipv6/fwmark_reflect", "1"],
    ["net/netfilter/nf_conntrack_udp_timeout_stream", UDP_STREAM_S],
  ];
}

/** CIDR form with the bits behind the prefix zero, as the kernel lists it. */
export function subnetOf(cidr: string): string {
  return printCidr(networkOf(toIpRange(cidr)));
}
