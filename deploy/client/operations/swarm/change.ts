// Updates the cluster based on its current state.

import type { UpdateClusterRequest } from "../../../../proto/gen/control.ts";
import type { Cluster } from "../../../../proto/gen/objects.ts";
import type { OperationClient } from "../../operation.ts";
import { retryOnConflict } from "../../retry-conflict.ts";

/** `change` returns undefined if there is nothing to do. */
export async function changeCluster(
  client: OperationClient,
  change: (cluster: Cluster) => Partial<UpdateClusterRequest> | undefined,
): Promise<{ readonly before: Cluster; readonly after: Cluster }> {
  const { signal } = client;
  const control = await client.control();
  return retryOnConflict(async () => {
    const before = await control.getCluster({}, { signal });
    const changed = change(before);
    if (changed === undefined) return { before, after: before };
    const version = before.meta?.version ?? 0;
    const request = { version, spec: undefined, rotateWorkerToken: false, rotateManagerToken: false, ...changed };
    return { before, after: await control.updateCluster(request, { signal }) };
  });
}
