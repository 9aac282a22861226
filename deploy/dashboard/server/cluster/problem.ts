// Explains why a watch failed: the daemon is unreachable, it has no leader, or it is not a manager.

import { errorText, hasReason, isSwarmError } from "../../../../proto/base/errors.ts";
import type { ClusterStatus } from "../../api/status.ts";

export interface Problem {
  readonly state: Exclude<ClusterStatus["state"], "connecting" | "live">;
  readonly reason: string;
}

export const NO_RESPONSE: Problem = { state: "unreachable", reason: "the daemon does not respond" };

export function problemOf(error: unknown): Problem {
  const reason = errorText(error);
  if (hasReason(error, "worker-node", "not-in-cluster", "no-cluster-yet"))
    return {
      state: "not-manager",
      reason: hasReason(error, "worker-node")
        ? "this node is a worker: run the dashboard on a manager, or with a context that names one"
        : 'this node is not in a cluster: run "tsswarm swarm init" on it, or use a context that names a manager',
    };
  if (hasReason(error, "no-leader")) return { state: "no-quorum", reason };
  if (hasReason(error, "leader-lost") || isSwarmError(error, "NotLeader"))
    return { state: "no-quorum", reason: "the manager has lost contact with the leader" };
  return { state: "unreachable", reason };
}
