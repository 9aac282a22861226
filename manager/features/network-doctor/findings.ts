// Turns the measurements of `network doctor` into findings, each a message with a suggested fix. Pure.

import { plural } from "../../../proto/base/text.ts";
import { type DoctorFinding, DoctorFinding_Severity } from "../../../proto/gen/control.ts";
import { finding, listed } from "./finding.ts";
import {
  type MeasuredNode,
  type MeasuredPath,
  neededMtu,
  networkMtu,
  pathsOf,
  encapsulation,
  crossesNat,
  isEncrypted,
} from "./measurements.ts";
import { nameWithAddress, groupPaths } from "./path-groups.ts";
import { wireguardFindings } from "./wireguard.ts";
import { unreachableImageServers } from "./image-servers.ts";

const { NOTE, PROBLEM } = DoctorFinding_Severity;
/** A larger clock offset makes timestamps from different nodes misleading. */
const CLOCK_OFF_MS_MAX = 500;
const PORT_DEFAULT = 4_789;

/** Returns problems first, then notes. Clocks are compared with that of `leaderName`. */
export function findingsOf(
  nodes: readonly MeasuredNode[],
  { leaderName }: { readonly leaderName: string },
): readonly DoctorFinding[] {
  const paths = pathsOf(nodes);
  const found = [
    ...unresponsiveNodes(nodes),
    ...brokenPaths(paths.filter((path) => !isEncrypted(path) && !crossesNat(path))),
    ...detachedNodes(paths),
    ...wireguardFindings(nodes, paths),
    ...lowMtuPaths(nodes, paths),
    ...managerPorts(nodes),
    ...unreachableImageServers(nodes),
    ...clocks(nodes, leaderName),
    ...hostnames(nodes),
    ...deviceMtus(nodes),
    ...offload(nodes),
    ...repairs(nodes),
  ];
  return [
    ...found.filter(({ severity }) => severity === PROBLEM),
    ...found.filter(({ severity }) => severity === NOTE),
  ];
}

export function dataPathPort(nodes: readonly MeasuredNode[]): number {
  return nodes.find(({ ready }) => ready !== undefined)?.ready?.dataPathPort ?? PORT_DEFAULT;
}

function unresponsiveNodes(nodes: readonly MeasuredNode[]): readonly DoctorFinding[] {
  return nodes
    .filter(({ silence }) => silence !== "")
    .map((node) => {
      const [said, missing] = node.isDown
        ? ["is down", "the paths to and from it were not tested"]
        : [`did not respond (${node.silence})`, "its results are missing"];
      return finding("unreachable", [node], `node ${node.name} ${said}: ${missing}. ${signsOfLife(node, nodes)}`);
    });
}

/** Suggests a fix, depending on whether other nodes can reach the host at all. */
function signsOfLife({ host }: MeasuredNode, nodes: readonly MeasuredNode[]): string {
  const requested = nodes.filter(({ hosts }) => hosts.some(({ addr }) => addr === host));
  const heard = requested.filter(({ hosts }) => hosts.some(({ addr, answered }) => addr === host && answered));
  if (requested.length === 0) return "Check its host, its daemon and its route to the managers.";
  if (heard.length === 0)
    return `Its host does not respond to ${listed(requested)} either (TCP to ${host}): check the host, its cabling and its routes.`;
  return `Its host responds to ${listed(heard)} (TCP to ${host}): check its daemon and its route to the managers.`;
}

/** For the paths that need the VXLAN port. */
function brokenPaths(paths: readonly MeasuredPath[]): readonly DoctorFinding[] {
  const port = dataPathPort(paths.map(({ from }) => from));
  const tried = paths.filter(({ tunnel }) => tunnel !== undefined);
  const nothing = paths.filter(({ direct, tunnel }) => !direct && tunnel !== true);
  const noTunnel = tried.filter(({ direct, tunnel }) => direct && tunnel === false);
  const onlyTunnel = tried.filter(({ direct, tunnel }) => !direct && tunnel === true);
  return [
    ...groupPaths(nothing, paths).map((group) => {
      const rejection = group.paths.find(({ error }) => error !== "")?.error;
      const reported = rejection === undefined ? "" : ` (${rejection})`;
      return finding(
        "data-path",
        group.nodes,
        `nothing gets through ${group.text}: neither VXLAN (UDP port ${port}) nor any other UDP packet${reported}. Check the cables, routes and firewalls on that path.`,
      );
    }),
    ...groupPaths(noTunnel, paths).map((group) =>
      finding(
        "tunnel",
        group.nodes,
        `VXLAN (UDP port ${port}) does not get through ${group.text}, though other UDP packets do. Allow UDP port ${port} on these nodes and on any firewall between them.`,
      ),
    ),
    ...groupPaths(onlyTunnel, paths).map((group) =>
      finding(
        "probe-port",
        group.nodes,
        `VXLAN (port ${port}) is the only UDP traffic that gets through ${group.text}. That is sufficient, but the path MTU cannot be measured.`,
        NOTE,
      ),
    ),
  ];
}

function detachedNodes(paths: readonly MeasuredPath[]): readonly DoctorFinding[] {
  const withoutTunnel = paths.filter(({ tunnel }) => tunnel === undefined);
  return [...new Set(withoutTunnel.flatMap(({ from, to }) => [from, to]))]
    .filter(({ ready }) => ready?.tunnelAddr === "")
    .map((node) =>
      finding(
        "tunnel",
        [node],
        `node ${nameWithAddress(node)} is not attached to the ingress network yet, so VXLAN to and from it was not tested. Check its daemon's log.`,
      ),
    );
}

function lowMtuPaths(nodes: readonly MeasuredNode[], paths: readonly MeasuredPath[]): readonly DoctorFinding[] {
  const mtu = networkMtu(nodes);
  const isSmall = (path: MeasuredPath): boolean => path.mtu > 0 && path.mtu < neededMtu(nodes, path.to);
  const lost = paths.filter((path) => path.tunnelFull === false);
  const brokenUp = paths.filter((path) => isSmall(path) && path.tunnelFull === true);
  const why = (of: readonly MeasuredPath[]): string => {
    const more = Math.max(...of.map(({ to }) => encapsulation(to)));
    const adds = of.some(isEncrypted) ? "VXLAN and WireGuard add" : "VXLAN adds";
    return `overlay packets on that path are up to ${mtu + more} bytes (the network MTU is ${mtu}, and ${adds} ${more})`;
  };
  return [
    ...groupPaths(lost, paths).map((group) => {
      const known = group.paths.filter(isSmall).map((path) => path.mtu);
      const least = Math.min(...known);
      const size = known.length === 0 ? "large packets" : `packets of more than ${least} bytes`;
      const or = known.length === 0 ? "a smaller value" : `${least}`;
      return finding(
        "mtu",
        group.nodes,
        `${size} are dropped ${group.text}, and ${why(group.paths)}: connections hang on large transfers. Raise the MTU of that path, or set the MTU of the nodes' uplinks to ${or} and the networks will adapt.`,
      );
    }),
    ...groupPaths(brokenUp, paths).map((group) =>
      finding(
        "mtu",
        group.nodes,
        `packets of more than ${Math.min(...group.paths.map((path) => path.mtu))} bytes are fragmented ${group.text}, and ${why(group.paths)}: fragmentation is slow. Raise the MTU of that path.`,
        NOTE,
      ),
    ),
  ];
}

function managerPorts(nodes: readonly MeasuredNode[]): readonly DoctorFinding[] {
  const silent = new Set(nodes.filter(({ silence }) => silence !== "").map(({ host }) => host));
  const gates = new Set(nodes.map(({ gate }) => gate));
  const failed = new Map<string, MeasuredNode[]>();
  for (const node of nodes)
    for (const { addr, error } of node.hosts) {
      if (error === "" || silent.has(addr) || gates.has(addr)) continue;
      const key = `${addr} ${error}`;
      failed.set(key, [...(failed.get(key) ?? []), node]);
    }
  return [...failed].map(([key, from]) => {
    const [addr = "", ...words] = key.split(" ");
    return finding(
      "manager-port",
      from,
      `the manager at ${addr} (TCP) cannot be reached from ${listed(from)}: ${words.join(" ")}. Allow TCP connections to it, and check that its daemon is running.`,
    );
  });
}

function clocks(nodes: readonly MeasuredNode[], leaderName: string): readonly DoctorFinding[] {
  return nodes
    .filter(({ clockAheadMs = 0 }) => Math.abs(clockAheadMs) > CLOCK_OFF_MS_MAX)
    .map((node) => {
      const { clockAheadMs = 0 } = node;
      const off = `${(Math.abs(clockAheadMs) / 1_000).toFixed(1)} s ${clockAheadMs > 0 ? "ahead of" : "behind"}`;
      return finding(
        "clock",
        [node],
        `the clock of node ${node.name} is ${off} that of ${leaderName}, the leader: logs and history may be out of order, and certificates may appear expired or not yet valid. Synchronize both clocks with NTP.`,
      );
    });
}

function hostnames(nodes: readonly MeasuredNode[]): readonly DoctorFinding[] {
  const byName = new Map<string, MeasuredNode[]>();
  for (const node of nodes) byName.set(node.name, [...(byName.get(node.name) ?? []), node]);
  return [...byName]
    .filter(([, same]) => same.length > 1)
    .map(([name, same]) =>
      finding(
        "hostname",
        same,
        `${same.length} nodes are named ${name} (${same.map(({ id }) => id).join(", ")}): commands reject that name as ambiguous. Give each host a unique hostname, or remove the node that no longer exists.`,
      ),
    );
}

function deviceMtus(nodes: readonly MeasuredNode[]): readonly DoctorFinding[] {
  const known = nodes.filter(({ ready }) => ready !== undefined && ready.deviceMtu > 0);
  const mtus = known.map(({ ready }) => ready?.deviceMtu ?? 0);
  const [least, most] = [Math.min(...mtus), Math.max(...mtus)];
  if (known.length < 2 || least === most) return [];
  const small = known.filter(({ ready }) => ready?.deviceMtu === least);
  const [first] = small;
  if (first === undefined) return [];
  return [
    finding(
      "mtu",
      small,
      `${small.length === 1 ? `node ${listed(small)} sends` : `nodes ${listed(small)} send`} packets of up to ${least} bytes (the uplink MTU or the measured path MTU), others up to ${most}, so the networks use an MTU of ${least - encapsulation(first)}.`,
      NOTE,
    ),
  ];
}

function offload(nodes: readonly MeasuredNode[]): readonly DoctorFinding[] {
  const without = nodes.filter(({ ready }) => ready?.segmentsTunnels === false);
  if (without.length === 0) return [];
  return [
    finding(
      "offload",
      without,
      `the uplink of ${listed(without)} cannot segment encapsulated packets (ethtool -k: tx-udp_tnl-segmentation): large transfers between nodes use several times more CPU. Enable it if the driver supports it; VPN tunnels and some network cards do not.`,
      NOTE,
    ),
  ];
}

function repairs(nodes: readonly MeasuredNode[]): readonly DoctorFinding[] {
  return nodes
    .filter(({ ready }) => ready !== undefined && ready.repairs > 0)
    .map((node) => {
      const { lastRepairs = [], repairs: count = 0 } = node.ready ?? {};
      return finding(
        "repairs",
        [node],
        `node ${node.name} has made ${count} ${plural(count, "repair")} to its kernel network configuration since its daemon started; last: ${lastRepairs.join(", ")}. Another process on that host is changing the configuration.`,
        NOTE,
      );
    });
}
