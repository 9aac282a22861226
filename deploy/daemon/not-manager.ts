// The error for cluster requests on a node that is not a manager. The texts are Docker's.

import { SwarmError } from "../../proto/base/errors.ts";
import { because } from "../../proto/base/reason.ts";

export function notManager(inCluster: boolean): SwarmError {
  return new SwarmError(
    "FailedPrecondition",
    inCluster
      ? "This node is not a swarm manager. Worker nodes can't be used to view or modify cluster state. Please run this command on a manager node or promote the current node to a manager."
      : 'This node is not a swarm manager. Use "tsswarm swarm init" or "tsswarm swarm join" to connect this node to swarm and try again.',
    { reason: because(inCluster ? "worker-node" : "not-in-cluster") },
  );
}
