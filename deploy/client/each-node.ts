// Runs a node-level action on every node, through the manager. One node's failure does not stop the others.

import { errorText, invalid, isSwarmError } from "../../proto/base/errors.ts";
import { Semaphore } from "../../proto/base/semaphore.ts";
import { compareText } from "../../proto/base/text.ts";
import { isDown, nodeName } from "../../proto/model/node.ts";
import { type NormalizedNode, normalizeNode } from "../../proto/model/objects.ts";
import { collectPages } from "../../proto/rpc/pages.ts";
import type { OperationClient } from "./operation.ts";

export interface NodeResult<T> {
  /** The node's name. */
  readonly node: string;
  /** Absent if the action failed. */
  readonly result?: T;
  readonly error?: string;
}

const NODES_AT_ONCE = 8;

/** The results are sorted by name. Throws only if the nodes cannot be listed. */
export async function onEachNode<T>(
  client: OperationClient,
  action: (node: OperationClient) => Promise<T>,
): Promise<readonly NodeResult<T>[]> {
  const { onNode, signal } = client;
  if (onNode === undefined) throw invalid("--cluster acts on all nodes: remove --node");
  const { nodes } = await collectPages((await client.control()).listNodes({ filters: [] }, { signal }));
  const turns = new Semaphore(NODES_AT_ONCE);
  const visit = async (target: NormalizedNode): Promise<NodeResult<T>> => {
    const node = nodeName(target);
    if (isDown(target)) return { node, error: "it is down" };
    try {
      return { node, result: await turns.run(() => action({ ...client, ...onNode(target.id) }), signal) };
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      return { node, error: errorText(error) };
    }
  };
  const results = await Promise.all(nodes.map(normalizeNode).map(visit));
  return results.sort((a, b) => compareText(a.node, b.node));
}
