// Explains why a watch failed: the daemon is unreachable, it has no leader, or it is not a manager.

import { errorText, isSwarmError } from "../../../../proto/base/errors.ts";
import type { ClusterStatus } from "../../api/status.ts";

export interface Problem {
  readonly state: Exclude<ClusterStatus["state"], "connecting" | "live">;
  readonly reason: string;
}

export const NO_RESPONSE: Problem = { state: "unreachable", reason: "the daemon does not respond" };

export function isFromDaemon(error: unknown): boolean {
  return isSwarmError(error) && error.details["from"] === "daemon";
}

export function problemOf(error: unknown): Problem {
  const reason = errorText(error);
  if (isSwarmError(error, "FailedPrecondition") && reason.includes("not a swarm manager"))
    return {
      state: "not-manager",
      reason: reason.includes("Worker nodes")
        ? "this node is a worker: run the dashboard on a manager, or with a context that names one"
        : 'this node is not in a cluster: run "tsswarm swarm init" on it, or use a context that names a manager',
    };
  // Without a quorum, managers reject users' new connections, and the client combines the responses in one message.
  if (/\bno (leader|quorum)\b/.test(reason)) return { state: "no-quorum", reason };
  if (isFromDaemon(error) && isSwarmError(error, "Unavailable", "NotLeader") && /\bleader/.test(reason))
    return { state: "no-quorum", reason: "the manager has lost contact with the leader" };
  return { state: "unreachable", reason };
}
