// Sends an upload through a full daemon to another manager, for a client that has no other endpoint.

import { hasReason, isSwarmError } from "../../../../proto/base/errors.ts";
import { NodeStatus_State } from "../../../../proto/gen/objects.ts";
import { canVote, isLowOnDisk, voterOf } from "../../../../proto/model/node-health.ts";
import { normalizeNode } from "../../../../proto/model/objects.ts";
import { collectPages } from "../../../../proto/rpc/pages.ts";
import type { OperationClient } from "../../operation.ts";

/** Throws `failure` unless it is a lack of space, and `send` succeeds on a healthy manager. */
export async function onManagerWithRoom<T>(
  client: OperationClient,
  failure: unknown,
  send: (via: OperationClient) => Promise<T>,
): Promise<T> {
  const { onNode, signal } = client;
  // Only admins can reach a node through another.
  if (!hasReason(failure, "no-space") || onNode === undefined || (await client.isLimitedUser())) throw failure;
  const { nodes } = await collectPages((await client.control()).listNodes({ filters: [] }, { signal }));
  const { nodeId } = await (await client.local()).info({}, { signal });
  for (const node of nodes.map(normalizeNode)) {
    const isHealthy = node.status.state === NodeStatus_State.READY && canVote(voterOf(node)) && !isLowOnDisk(node);
    if (node.id === nodeId || !isHealthy) continue;
    try {
      return await send({ ...client, ...onNode(node.id) });
    } catch (error) {
      if (!hasReason(error, "no-space") && !isSwarmError(error, "Unavailable")) throw error;
    }
  }
  throw failure;
}
