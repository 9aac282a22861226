// The network layouts that a lab can have, modeled on rented servers. Each says how a node is wired to the lab's
// router, what the router does to its packets, and which address flag a user would give there. Pure.

export const TOPOLOGIES = ["flat", "two-interfaces", "nat", "routed", "point-to-point", "sites"] as const;
export type Topology = (typeof TOPOLOGIES)[number];

/** A bridge in the router's namespace. */
export interface LabBridge {
  readonly name: string;
  /** The router's address on it, in CIDR notation. */
  readonly address: string;
  /** Limits the packets that are routed into the bridge, but not those between its ports. */
  readonly mtu?: number;
}

/** A veth pair between a node and the router. */
export interface LabLink {
  /** The node's end. */
  readonly device: string;
  /** The node's address, in CIDR notation. */
  readonly address: string;
  /** The router's end. */
  readonly port: string;
  readonly to:
    | { readonly kind: "bridge"; readonly name: string }
    /** `address` is the router's own on the port, in CIDR notation. */
    | { readonly kind: "routed"; readonly address: string };
  /** The next hop of the node's default route, if that uses this link. */
  readonly gateway?: string;
  readonly mtu?: number;
}

/** A private network behind a NAT router of its own, which changes ports and forwards nothing inbound. */
export interface LabSite {
  readonly name: string;
  /** The site router's link to the lab's router. */
  readonly uplink: LabLink;
  readonly bridge: LabBridge;
}

export interface Wiring {
  /** If set, the links end at this site's router instead of the lab's. */
  readonly site?: string;
  readonly links: readonly LabLink[];
  /** Rules for the router's chains, by hook. */
  readonly rules?: { readonly [Hook in "guard" | "dnat" | "snat"]?: string };
}

export interface Layout {
  readonly bridges: readonly LabBridge[];
  readonly sites?: readonly LabSite[];
  /** Returns the address that other nodes use for the node with this index. In a site, only its neighbors can. */
  address(index: number, name: string): string;
  wiring(node: { readonly name: string; readonly address: string }): Wiring;
  /** Returns `--advertise-addr` for `swarm init` or `swarm join`, or "" if a user would leave it out. */
  advertise(node: { readonly address: string; readonly role: string }, command: "init" | "join"): string;
}

/** The router has this address in every topology. */
export const ROUTER = "10.77.0.1";

const FIRST_HOST = 11;
/** Reserved for documentation (RFC 5737). */
const PUBLIC = "203.0.113";
const SWITCH: LabBridge = { name: "br0", address: `${ROUTER}/24` };
const PUBLIC_SWITCH: LabBridge = { name: "br1", address: `${PUBLIC}.1/24` };
/** Every site has this subnet, as home and office networks do. */
const PRIVATE = "192.168.1";
const SITES: readonly LabSite[] = ["a", "b"].map((letter, index) => ({
  name: `site-${letter}`,
  uplink: bridged({ port: `site-${letter}`, address: `${PUBLIC}.${201 + index}`, bridge: "br1" }),
  bridge: { name: "lan", address: `${PRIVATE}.1/24` },
}));
/** The sites of w1 to w4, repeated for further workers. The fourth has a public address. */
const WORKER_SITES = ["site-a", "site-b", "site-a", undefined] as const;

const LAYOUTS: Readonly<Record<Topology, Layout>> = {
  flat: {
    bridges: [SWITCH],
    address: (index) => `10.77.0.${FIRST_HOST + index}`,
    wiring: ({ name, address }) => ({ links: [bridged({ port: name, address, bridge: "br0" })] }),
    advertise: ({ address }) => address,
  },
  "two-interfaces": {
    bridges: [SWITCH, PUBLIC_SWITCH],
    address: (index) => `10.77.0.${FIRST_HOST + index}`,
    wiring: ({ name, address }) => ({
      links: [
        bridged({ port: name, address: `${PUBLIC}.${hostOf(address)}`, bridge: "br1" }),
        { device: "eth1", address: `${address}/24`, port: `${name}p`, to: { kind: "bridge", name: "br0" }, mtu: 1_450 },
      ],
    }),
    advertise: (_, command) => (command === "init" ? "eth1" : ""),
  },
  nat: {
    // The router needs a route to the public addresses before it can translate its own packets.
    bridges: [SWITCH, PUBLIC_SWITCH],
    address: (index) => `${PUBLIC}.${FIRST_HOST + index}`,
    wiring: ({ name, address }) => {
      const [gateway, inner] = [`192.168.${hostOf(address)}.1`, `192.168.${hostOf(address)}.2`];
      const to = { kind: "routed", address: `${gateway}/24` } as const;
      return {
        links: [{ device: "eth0", address: `${inner}/24`, port: name, to, gateway }],
        rules: {
          guard: `ip daddr ${inner} drop`,
          dnat: `ip daddr ${address} dnat to ${inner}`,
          snat: `ip saddr ${inner} snat to ${address}`,
        },
      };
    },
    // Managers see a worker's public address on its connection.
    advertise: ({ address, role }) => (role === "manager" ? address : ""),
  },
  routed: {
    bridges: [
      { ...SWITCH, mtu: 1_400 },
      { name: "br1", address: "10.77.1.1/24", mtu: 1_400 },
    ],
    address: (index) => `10.77.${index % 2}.${FIRST_HOST + index}`,
    wiring: ({ name, address }) => ({
      links: [bridged({ port: name, address, bridge: address.startsWith("10.77.0.") ? "br0" : "br1" })],
    }),
    advertise: () => "",
  },
  "point-to-point": {
    bridges: [SWITCH],
    address: (index) => `${PUBLIC}.${FIRST_HOST + index}`,
    wiring: ({ name, address }) => {
      const to = { kind: "routed", address: `${ROUTER}/32` } as const;
      return {
        links: [{ device: "eth0", address: `${address}/32`, port: name, to, gateway: ROUTER }],
        rules: { guard: `iifname "${name}" ip saddr != ${address} counter drop` },
      };
    },
    advertise: () => "",
  },
  sites: {
    bridges: [SWITCH, PUBLIC_SWITCH],
    sites: SITES,
    // Workers in different sites have the same private address.
    address: (index, name) =>
      siteOf(name) === undefined
        ? `${PUBLIC}.${FIRST_HOST + index}`
        : `${PRIVATE}.${FIRST_HOST + Math.floor(workerIndex(name) / 2)}`,
    wiring: ({ name, address }) => {
      const site = siteOf(name);
      const links = [bridged({ port: name, address, bridge: site === undefined ? "br1" : "lan" })];
      return site === undefined ? { links } : { site, links };
    },
    advertise: () => "",
  },
};

export function layoutOf({ topology = "flat" }: { readonly topology?: Topology | undefined }): Layout {
  return LAYOUTS[topology];
}

/** Returns an eth0 on a /24 whose first address is the default gateway. */
function bridged(on: { readonly port: string; readonly address: string; readonly bridge: string }): LabLink {
  const { address, bridge: name, port } = on;
  const gateway = address.replace(/\d+$/, "1");
  return { device: "eth0", address: `${address}/24`, port, to: { kind: "bridge", name }, gateway };
}

function siteOf(node: string): string | undefined {
  return node.startsWith("w") ? WORKER_SITES[workerIndex(node) % WORKER_SITES.length] : undefined;
}

function workerIndex(node: string): number {
  return Number(node.slice(1)) - 1;
}

function hostOf(address: string): string {
  return address.slice(address.lastIndexOf(".") + 1);
}
