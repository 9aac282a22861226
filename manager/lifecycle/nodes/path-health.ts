// Decides from the nodes' data path reports which of them are cut off. A lost probe implicates both ends of a path, so
// a node is blamed only if it has no working path at all. Pure.

import { shortList } from "../../../proto/base/text.ts";
import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import type { PathReport } from "../../../proto/gen/dispatcher.ts";
import { NodeStatus_State } from "../../../proto/gen/objects.ts";
import type { ClusterSpec } from "../../../proto/gen/specs.ts";
import { tunnelPortOf } from "../../../proto/model/network/encryption.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";

export interface PathHealth {
  /** The reason by node ID, for each node that is cut off. */
  readonly cutOff: ReadonlyMap<string, string>;
  readonly warnings: readonly WarningText[];
}

type Pair = readonly [NormalizedNode, NormalizedNode];

const NAMES_MAX = 5;

/** `reports` is keyed by node ID. Nodes without one are left out on both ends. */
export function pathHealth(
  nodes: { get(id: string): NormalizedNode | undefined },
  {
    reports,
    leaderId,
    cluster,
  }: {
    readonly cluster?: ClusterSpec | undefined;
    readonly reports: ReadonlyMap<string, PathReport>;
    readonly leaderId: string | undefined;
  },
): PathHealth {
  const port =
    cluster?.encryptDataPath === true
      ? `tunnel port (${tunnelPortOf(cluster)}/udp)`
      : "data path port (4789/udp by default)";
  const advice = `allow the ${port} between the nodes, and run "tsswarm network doctor"`;
  const ready = (id: string): NormalizedNode | undefined => {
    const node = nodes.get(id);
    return node?.status.state === NodeStatus_State.READY ? node : undefined;
  };
  const connected = new Set<string>();
  const broken = new Map<string, Pair>();
  for (const [id, { missedNodeIds, reachedNodeIds }] of reports) {
    const node = ready(id);
    if (node === undefined) continue;
    for (const peerId of reachedNodeIds) connected.add(id).add(peerId);
    for (const peerId of missedNodeIds) {
      const peer = ready(peerId);
      // Probes are round trips, so one that the peer completed disproves the loss.
      if (peer === undefined || reports.get(peerId)?.reachedNodeIds.includes(id) !== false) continue;
      broken.set([id, peerId].sort().join(), nodeName(node) < nodeName(peer) ? [node, peer] : [peer, node]);
    }
  }
  const pairs = [...broken.values()];
  const cutOff = new Map<string, string>();
  const names: string[] = [];
  for (const [node, paths] of Map.groupBy([...pairs, ...pairs.map(([a, b]): Pair => [b, a])], ([from]) => from)) {
    const peers = paths.map(([, to]) => to);
    // If no path works, nothing shows which end is at fault. As with heartbeats, the leader is taken to be healthy.
    if (connected.has(node.id) || (node.id === leaderId && !peers.some(({ id }) => connected.has(id)))) continue;
    cutOff.set(node.id, `no overlay traffic gets through to or from ${listed(peers.map(nodeName))}: ${advice}`);
    names.push(nodeName(node));
  }
  const others = pairs.filter((pair) => !pair.some(({ id }) => cutOff.has(id)));
  const between = others.map((pair) => pair.map(nodeName).join(" and "));
  const warnings = [
    ...(names.length === 0
      ? []
      : [asWarning("network-trouble", `no overlay traffic gets through to or from ${listed(names)}: ${advice}`)]),
    ...(between.length === 0
      ? []
      : [asWarning("network-trouble", `no overlay traffic gets through between ${listed(between)}: ${advice}`)]),
  ];
  return { cutOff, warnings };
}

function listed(names: readonly string[]): string {
  return shortList(names.toSorted(), NAMES_MAX);
}
