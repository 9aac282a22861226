// The lab's network: a namespace with a bridge, connected by a veth pair to each node's namespace. A partition is a
// drop rule on the bridge, so that nodes see packet loss and their links stay up.

import { existsSync } from "node:fs";
import { type Lab, type LabNode, labNodePaths, switchNamespace } from "./lab.ts";
import { run } from "./run.ts";

export type Direction = "in" | "out" | "both";

const BRIDGE = "br0";
const PREFIX = 24;
const GATEWAY = "10.77.0.1";

export async function createSwitch(lab: Lab, signal: AbortSignal): Promise<void> {
  const namespace = switchNamespace(lab.name);
  await run("ip", ["netns", "add", namespace], { signal });
  await run("ip", ["-n", namespace, "link", "add", BRIDGE, "type", "bridge"], { signal });
  await run("ip", ["-n", namespace, "addr", "add", `${GATEWAY}/${PREFIX}`, "dev", BRIDGE], { signal });
  await run("ip", ["-n", namespace, "link", "set", BRIDGE, "up"], { signal });
}

export async function connectNode(lab: Lab, node: LabNode, signal: AbortSignal): Promise<void> {
  const { netns } = labNodePaths(lab.name, node.name);
  const ip = (...args: readonly string[]): Promise<string> => run("ip", args, { signal });
  await ip("netns", "add", netns);
  await ip("-n", netns, "link", "set", "lo", "up");
  await ip(
    "-n",
    netns,
    "link",
    "add",
    "eth0",
    "type",
    "veth",
    "peer",
    "name",
    node.name,
    "netns",
    switchNamespace(lab.name),
  );
  await ip("-n", switchNamespace(lab.name), "link", "set", node.name, "master", BRIDGE, "up");
  await ip("-n", netns, "addr", "add", `${node.address}/${PREFIX}`, "dev", "eth0");
  await ip("-n", netns, "link", "set", "eth0", "up");
  await ip("-n", netns, "route", "add", "default", "via", GATEWAY);
}

/** Deletes the namespaces, which also deletes their interfaces. Missing namespaces are ignored. */
export async function removeNamespaces(lab: Lab, signal: AbortSignal): Promise<void> {
  const namespaces = [...lab.nodes.map((node) => labNodePaths(lab.name, node.name).netns), switchNamespace(lab.name)];
  for (const namespace of namespaces) {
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
  const table = cutTable(node);
  const rules = [
    ...(direction === "in" ? [] : [`iifname "${node}" drop`]),
    ...(direction === "out" ? [] : [`oifname "${node}" drop`]),
  ];
  // Traffic to and from the bridge's own address passes the input and output hooks instead of forward.
  const chains = ["forward", "input", "output"].map(
    (hook) =>
      `chain ${hook} {\ntype filter hook ${hook} priority 0\n${rules.filter((rule) => appliesToHook(rule, hook)).join("\n")}\n}`,
  );
  const script = `table bridge ${table} {}\ndelete table bridge ${table}\ntable bridge ${table} {\n${chains.join("\n")}\n}\n`;
  await nft(lab, script, signal);
}

export async function healNode(lab: Lab, node: string, signal: AbortSignal): Promise<void> {
  const table = cutTable(node);
  await nft(lab, `table bridge ${table} {}\ndelete table bridge ${table}\n`, signal);
}

function cutTable(node: string): string {
  return `cut_${node}`;
}

function appliesToHook(rule: string, hook: string): boolean {
  if (hook === "input") return rule.startsWith("iifname");
  return hook === "output" ? rule.startsWith("oifname") : true;
}

async function nft(lab: Lab, script: string, signal: AbortSignal): Promise<void> {
  await run("ip", ["netns", "exec", switchNamespace(lab.name), "nft", "-f", "-"], { signal, input: script });
}
