// The lab's network: a namespace that acts as switch and router, connected by veth pairs to each node's namespace. A
// partition is a drop rule there, so that nodes see packet loss and their links stay up.

import { existsSync } from "node:fs";
import { delayLink } from "./delay.ts";
import { type Lab, type LabNode, labNodePaths, nodeOf, siteNamespace, switchNamespace } from "./lab.ts";
import { ip, run } from "./run.ts";
import { type LabBridge, type LabLink, type LabSite, type Wiring, layoutOf } from "./topology.ts";

export type Direction = "in" | "out" | "both";

/** The chains of the router's table. The guard sees addresses before translation. */
const ROUTER_CHAINS = [
  { name: "guard", rules: "guard", base: "filter hook prerouting priority raw" },
  { name: "incoming", rules: "dnat", base: "nat hook prerouting priority -100" },
  { name: "own", rules: "dnat", base: "nat hook output priority -100" },
  { name: "outgoing", rules: "snat", base: "nat hook postrouting priority 100" },
] as const;

/** The site router's table. Like many real ones, the router itself answers connection attempts with a reset. */
const SITE_RULES = `table ip router {
chain outgoing {
type nat hook postrouting priority 100
oifname "eth0" masquerade fully-random
}
chain inbound {
type filter hook forward priority 0
iifname "eth0" ct state != { established, related } drop
}
}
`;

export async function createSwitch(lab: Lab, signal: AbortSignal): Promise<void> {
  const namespace = switchNamespace(lab.name);
  await run("ip", ["netns", "add", namespace], { signal });
  await ip(namespace, layoutOf(lab).bridges.flatMap(bridgeCommands), signal);
  if (lab.topology === undefined) return;
  // A bridge keeps its MTU as ports are added only if it was set after the bridge was created.
  const mtus = layoutOf(lab).bridges.flatMap(({ name, mtu }) =>
    mtu === undefined ? [] : `link set ${name} mtu ${mtu}`,
  );
  await ip(namespace, ["link set lo up", ...mtus], signal);
  await enable(namespace, "ip_forward", signal);
  for (const site of layoutOf(lab).sites ?? []) await createSite(lab, site, signal);
}

async function createSite(lab: Lab, { bridge, name, uplink }: LabSite, signal: AbortSignal): Promise<void> {
  const namespace = siteNamespace(lab.name, name);
  const router = switchNamespace(lab.name);
  await run("ip", ["netns", "add", namespace], { signal });
  if (lab.delayMs === undefined) await ip(namespace, [vethCommand(uplink, router)], signal);
  else {
    await ip(namespace, [vethCommand({ ...uplink, device: "wire" }, router)], signal);
    await delayLink(namespace, { from: "wire", device: uplink.device, delayMs: lab.delayMs }, signal);
  }
  await ip(namespace, ["link set lo up", ...addressCommands(uplink), ...bridgeCommands(bridge)], signal);
  await ip(router, routerCommands(uplink), signal);
  await nft(namespace, SITE_RULES, signal);
  await enable(namespace, "ip_forward", signal);
}

function bridgeCommands({ name, address }: LabBridge): readonly string[] {
  return [`link add ${name} type bridge`, `addr add ${address} dev ${name}`, `link set ${name} up`];
}

/** Returns the namespace in which the node's links end. */
function routerOf(lab: Lab, node: LabNode): string {
  const { site } = layoutOf(lab).wiring(node);
  return site === undefined ? switchNamespace(lab.name) : siteNamespace(lab.name, site);
}

export function siteNamespaces(lab: Lab): readonly string[] {
  return (layoutOf(lab).sites ?? []).map(({ name }) => siteNamespace(lab.name, name));
}

export async function connectNode(lab: Lab, node: LabNode, signal: AbortSignal): Promise<void> {
  const { netns } = labNodePaths(lab.name, node.name);
  const router = routerOf(lab, node);
  const { links, rules } = layoutOf(lab).wiring(node);
  await run("ip", ["netns", "add", netns], { signal });
  await ip(
    netns,
    ["link set lo up", ...links.flatMap((link) => [vethCommand(link, router), ...addressCommands(link)])],
    signal,
  );
  await ip(router, links.flatMap(routerCommands), signal);
  if (rules !== undefined) await nft(router, routerScript(rules), signal);
  // Strict reverse path filtering is the default of Red Hat's distributions and of many hardening guides.
  if (lab.topology !== undefined) await enable(netns, "conf/all/rp_filter", signal);
}

function vethCommand({ device, port, mtu }: LabLink, router: string): string {
  const size = mtu === undefined ? "" : ` mtu ${mtu}`;
  return `link add ${device}${size} type veth peer name ${port}${size} netns ${router}`;
}

function addressCommands({ device, address, gateway }: LabLink): readonly string[] {
  const onLink = address.endsWith("/32") ? ` dev ${device} onlink` : "";
  return [
    `addr add ${address} dev ${device}`,
    `link set ${device} up`,
    ...(gateway === undefined ? [] : [`route add default via ${gateway}${onLink}`]),
  ];
}

function routerCommands({ address, port, to }: LabLink): readonly string[] {
  if (to.kind === "bridge") return [`link set ${port} master ${to.name} up`];
  const route = address.endsWith("/32") ? [`route add ${address} dev ${port}`] : [];
  return [`addr add ${to.address} dev ${port}`, `link set ${port} up`, ...route];
}

/** Returns a script that adds a node's rules to the router's table. */
function routerScript(rules: NonNullable<Wiring["rules"]>): string {
  const chains = ROUTER_CHAINS.flatMap(({ name, rules: key, base }) =>
    rules[key] === undefined ? [] : `chain ${name} {\ntype ${base}\n${rules[key]}\n}`,
  );
  return `table ip router {\n${chains.join("\n")}\n}\n`;
}

/** Deletes the namespaces, which also deletes their interfaces. Missing namespaces are ignored. */
export async function removeNamespaces(lab: Lab, signal: AbortSignal): Promise<void> {
  const nodes = lab.nodes.map((node) => labNodePaths(lab.name, node.name).netns);
  for (const namespace of [...nodes, ...siteNamespaces(lab), switchNamespace(lab.name)]) {
    if (existsSync(`/run/netns/${namespace}`)) await run("ip", ["netns", "delete", namespace], { signal });
  }
}

/** Drops traffic from the node ("out"), to it ("in"), or both. Replaces any earlier cut of that node. */
export async function cutNode(
  lab: Lab,
  options: { readonly node: string; readonly direction: Direction },
  signal: AbortSignal,
): Promise<void> {
  const { node, direction } = options;
  const { ports, table } = cutOf(lab, node);
  const rules = [
    ...(direction === "in" ? [] : [`iifname ${ports} drop`]),
    ...(direction === "out" ? [] : [`oifname ${ports} drop`]),
  ];
  // Traffic to and from the router's own address passes the input and output hooks instead of forward.
  const chains = ["forward", "input", "output"].map(
    (hook) =>
      `chain ${hook} {\ntype filter hook ${hook} priority 0\n${rules.filter((rule) => appliesToHook(rule, hook)).join("\n")}\n}`,
  );
  const script = `table ${table} {}\ndelete table ${table}\ntable ${table} {\n${chains.join("\n")}\n}\n`;
  await nft(routerOf(lab, nodeOf(lab, node)), script, signal);
}

export async function healNode(lab: Lab, node: string, signal: AbortSignal): Promise<void> {
  const { table } = cutOf(lab, node);
  await nft(routerOf(lab, nodeOf(lab, node)), `table ${table} {}\ndelete table ${table}\n`, signal);
}

/** Returns the node's ports as a set, and the family and name of the table that cuts them. */
function cutOf(lab: Lab, name: string): { readonly ports: string; readonly table: string } {
  const { links } = layoutOf(lab).wiring(nodeOf(lab, name));
  const family = links.some(({ to }) => to.kind === "bridge") ? "bridge" : "inet";
  return { ports: `{ ${links.map(({ port }) => `"${port}"`).join(", ")} }`, table: `${family} cut_${name}` };
}

function appliesToHook(rule: string, hook: string): boolean {
  if (hook === "input") return rule.startsWith("iifname");
  return hook === "output" ? rule.startsWith("oifname") : true;
}

/** Sets a sysctl under net.ipv4 to 1. */
async function enable(namespace: string, name: string, signal: AbortSignal): Promise<void> {
  await run("ip", ["netns", "exec", namespace, "tee", `/proc/sys/net/ipv4/${name}`], { signal, input: "1\n" });
}

async function nft(namespace: string, script: string, signal: AbortSignal): Promise<void> {
  await run("ip", ["netns", "exec", namespace, "nft", "-f", "-"], { signal, input: script });
}
