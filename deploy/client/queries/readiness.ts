// Asks the leader for the cluster's risks.

import type { CheckClusterResponse } from "../../../proto/gen/readiness.ts";
import { CHECK_CLUSTER_TIMEOUT_MS } from "../../../proto/model/monitoring/risk.ts";
import type { OperationClient } from "../operation.ts";

export async function checkCluster(client: Pick<OperationClient, "control" | "signal">): Promise<CheckClusterResponse> {
  const control = await client.control();
  return control.checkCluster({ acceptedOnly: false }, { signal: client.signal, timeoutMs: CHECK_CLUSTER_TIMEOUT_MS });
}
