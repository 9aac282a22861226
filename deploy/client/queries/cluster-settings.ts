// Reads the cluster's settings for output that can do without them.

import { isSwarmError } from "../../../proto/base/errors.ts";
import type { Cluster } from "../../../proto/gen/objects.ts";
import type { ClusterSpec } from "../../../proto/gen/specs.ts";
import type { OperationClient } from "../operation.ts";

/** Short, so that `info` still responds when there is no leader. */
const WAIT_MS = 2_000;

/** Returns undefined if no leader responds. */
export async function clusterSettings(
  client: Pick<OperationClient, "control" | "signal">,
): Promise<ClusterSpec | undefined> {
  return (await optionalCluster(client))?.spec;
}

/** Returns undefined if no leader responds. */
export async function optionalCluster(
  client: Pick<OperationClient, "control" | "signal">,
): Promise<Cluster | undefined> {
  try {
    const control = await client.control();
    return await control.getCluster({}, { signal: client.signal, timeoutMs: WAIT_MS });
  } catch (error) {
    if (isSwarmError(error, "Unavailable", "DeadlineExceeded", "NotLeader", "FailedPrecondition")) return undefined;
    throw error;
  }
}
