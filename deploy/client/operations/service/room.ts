// Applies the limit of replicas per node to a command that waits. A detached change may wait for nodes, as in Docker.

import { type NormalizedNode, type NormalizedServiceSpec, normalizeNode } from "../../../../proto/model/objects.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import { retry } from "../../follow.ts";
import type { OperationClient } from "../../operation.ts";

/** The nodes for `checkRoom` and `surplusOf`, which need none if the spec has no limit. */
export async function nodesToCount(
  client: OperationClient,
  spec: NormalizedServiceSpec,
): Promise<readonly NormalizedNode[]> {
  if (spec.task.placement.maxReplicasPerNode === 0) return [];
  const control = await client.control();
  const list = () => collectPages(control.listNodes({ filters: [] }, { signal: client.signal }));
  return (await retry(client, list)).nodes.map(normalizeNode);
}
