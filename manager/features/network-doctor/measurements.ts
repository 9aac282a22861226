// The measurements of a `network doctor` run, and the state of each path derived from both ends. A path works if the
// receiver saw the probe, even without a reply, so each direction is judged separately. Pure.

import type { HeardNode, HostProbe, PathProbe, ProbeReady, ProbedPeer } from "../../../proto/gen/streams.ts";
import type { NodeTunnel } from "../../../proto/gen/tunnel-control.ts";
import { vxlanOverhead } from "../../../proto/model/network/driver.ts";
import { tunnelOverhead } from "../../../proto/model/network/encryption.ts";

export interface MeasuredNode {
  readonly id: string;
  readonly name: string;
  /** Identifies the node in probe packets. */
  readonly number: number;
  readonly isDown: boolean;
  /** Undefined if the node did not take part. */
  readonly ready?: ProbeReady | undefined;
  /** Why the node did not complete the run. Empty if it did. */
  readonly silence: string;
  readonly clockAheadMs?: number;
  /** Keyed by the target's number. */
  readonly probes: ReadonlyMap<number, PathProbe>;
  readonly hosts: readonly HostProbe[];
  /** The host:port that other nodes probe if this node does not respond. */
  readonly host: string;
  /** The host:port of its image server, if it runs one. */
  readonly gate?: string | undefined;
  /** Why its image server is enabled but not running. */
  readonly gateProblem?: string | undefined;
  /** The nodes it received probes from, keyed by number. Undefined if it did not report them. */
  readonly heard?: ReadonlyMap<number, HeardNode> | undefined;
  readonly isBehindNat?: boolean;
  /** Its end of the WireGuard tunnel. Absent while no network is encrypted. */
  readonly tunnel?: NodeTunnel | undefined;
  /** Keyed by node ID. */
  readonly peers?: ReadonlyMap<string, ProbedPeer>;
}

/** One direction between two nodes. */
export interface MeasuredPath {
  readonly from: MeasuredNode;
  readonly to: MeasuredNode;
  readonly direct: boolean;
  /** Through VXLAN, on the ingress network. Undefined if either node is not attached to it. */
  readonly tunnel: boolean | undefined;
  /** Whether packets of the full network MTU get through the tunnel. Undefined if unknown. */
  readonly tunnelFull: boolean | undefined;
  /** The same for WireGuard, which works in both directions or in neither. */
  readonly wireguard: boolean | undefined;
  readonly wireguardFull: boolean | undefined;
  readonly peer: ProbedPeer | undefined;
  /** Size in bytes of the largest packet that arrives unfragmented, or 0 if unknown. */
  readonly mtu: number;
  readonly rttUs: number | undefined;
  readonly tunnelRttUs: number | undefined;
  /** The send error from the sender's kernel, or empty. */
  readonly error: string;
}

/**
 * Each node probes at most this many peers, half before and half after it, so every path is tested in both directions.
 */
const PEERS_MAX = 128;

/** Returns each node with the peers that it must probe. */
export function planPaths(
  nodes: readonly MeasuredNode[],
): readonly (readonly [MeasuredNode, readonly MeasuredNode[]])[] {
  const ring = nodes.filter(({ ready }) => ready !== undefined && ready.addr !== "");
  return ring.map((from, at) => {
    if (ring.length <= PEERS_MAX + 1) return [from, ring.filter((each) => each !== from)];
    const peers: MeasuredNode[] = [];
    for (let step = 1; step <= PEERS_MAX / 2; step += 1)
      for (const offset of [step, -step]) peers.push(...ring.slice(...oneAt(at + offset, ring.length)));
    return [from, peers];
  });
}

function oneAt(position: number, count: number): readonly [number, number] {
  const at = (position + count) % count;
  return [at, at + 1];
}

/** Omits paths without measurements. */
export function pathsOf(nodes: readonly MeasuredNode[]): readonly MeasuredPath[] {
  return planPaths(nodes).flatMap(([from, peers]) =>
    peers.map((to) => pathOf(from, to)).filter((path): path is MeasuredPath => path !== undefined),
  );
}

function pathOf(from: MeasuredNode, to: MeasuredNode): MeasuredPath | undefined {
  const probe = from.probes.get(to.number);
  const heard = to.heard?.get(from.number);
  const wasHeard =
    heard !== undefined ||
    probe?.rttUs !== undefined ||
    probe?.tunnelRttUs !== undefined ||
    probe?.wireguardFull !== undefined;
  if (!wasHeard && (probe === undefined || to.heard === undefined)) return undefined;
  const hasTunnel = from.ready?.tunnelAddr !== "" && to.ready?.tunnelAddr !== "";
  const hasWireguard = probe !== undefined && from.ready?.wireguard !== undefined && to.ready?.wireguard !== undefined;
  const tunnelAnswers = probe?.tunnelRttUs !== undefined;
  // A node that died during the run dropped packets of every size, so sizes count only if it reported to the end.
  const sizes = to.heard === undefined ? undefined : probe;
  return {
    from,
    to,
    direct: heard?.direct === true || probe?.rttUs !== undefined,
    tunnel: hasTunnel ? heard?.tunnel === true || tunnelAnswers : undefined,
    tunnelFull: tunnelAnswers ? sizes?.tunnelFull : undefined,
    wireguard: hasWireguard ? probe.wireguardFull !== undefined : undefined,
    wireguardFull: sizes?.wireguardFull,
    peer: from.peers?.get(to.id),
    mtu: sizes?.mtu ?? 0,
    rttUs: probe?.rttUs,
    tunnelRttUs: probe?.tunnelRttUs,
    error: probe?.error ?? "",
  };
}

/** Whether all networks use WireGuard on the path. */
export function isEncrypted({ from }: MeasuredPath): boolean {
  return from.ready?.ingressEncrypted === true;
}

export function crossesNat({ from, to }: MeasuredPath): boolean {
  return from.isBehindNat === true || to.isBehindNat === true;
}

/** The largest network MTU on any node, or 0 if there is none. */
export function networkMtu(nodes: readonly MeasuredNode[]): number {
  return Math.max(0, ...nodes.map(({ ready }) => ready?.networkMtu ?? 0));
}

/** The size of a full encapsulated packet on its way to the node. */
export function neededMtu(nodes: readonly MeasuredNode[], to: MeasuredNode): number {
  const mtu = networkMtu(nodes);
  return mtu === 0 ? 0 : mtu + encapsulation(to);
}

export function encapsulation({ ready }: MeasuredNode): number {
  const addr = ready?.addr ?? "";
  return ready?.ingressEncrypted === true ? vxlanOverhead("") + tunnelOverhead(addr) : vxlanOverhead(addr);
}

/** The largest packet size worth probing. */
export function probeMtu(
  nodes: readonly MeasuredNode[],
  path: { readonly from: MeasuredNode; readonly to: MeasuredNode },
): number {
  const devices = [path.from, path.to].map(({ ready }) => ready?.deviceMtu ?? 0);
  return Math.max(neededMtu(nodes, path.to), devices.includes(0) ? 0 : Math.min(...devices));
}
