// The name by which messages and listings refer to a node, its zone, and whether it is down.

import { NodeStatus_State } from "../gen/objects.ts";
import type { NormalizedNode } from "./objects.ts";

export function nodeName(node: NormalizedNode): string {
  return node.description.hostname || node.spec.name || node.id;
}

/** The name of a node, or its ID if it has been removed. */
export function nodeNameOf(nodes: Pick<ReadonlyMap<string, NormalizedNode>, "get">, id: string): string {
  const node = nodes.get(id);
  return node === undefined ? id : nodeName(node);
}

/** False for a removed node and for one that has yet to report to a new leader. */
export function isDown(node: NormalizedNode | undefined): boolean {
  return node?.status.state === NodeStatus_State.DOWN;
}

/** Nodes with the same `zone` label are expected to fail together. Case is ignored, as in constraints. */
export function zoneOf(node: NormalizedNode): string | undefined {
  return node.spec.labels["zone"]?.toLowerCase() || undefined;
}
