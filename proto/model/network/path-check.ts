// What agents, managers and the CLI share about the continuous check of the data path between nodes.

import type { PathReport } from "../../gen/dispatcher.ts";
import { type NodeStatus, NodeStatus_State } from "../../gen/objects.ts";

/** How many other nodes each node checks. */
export const CHECKED_PEERS_MAX = 5;

export function reachesNoPeer(report: PathReport | undefined): boolean {
  return report?.reachedNodeIds.length === 0 && report.missedNodeIds.length > 0;
}

/** Whether the node runs tasks but exchanges no overlay traffic. Only then does a ready node have a message. */
export function isDegraded({ state, message }: Pick<NodeStatus, "state" | "message">): boolean {
  return state === NodeStatus_State.READY && message !== "";
}

/** Above this many paths, `network doctor` returns only those with problems, and at most this many. */
export const DOCTOR_PATHS_MAX = 2_500;
