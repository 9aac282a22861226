// The name by which messages and listings refer to a node.

import type { NormalizedNode } from "./objects.ts";

export function nodeName(node: NormalizedNode): string {
  return node.description.hostname || node.spec.name || node.id;
}

/** The name of a node, or its ID if it has been removed. */
export function nodeNameOf(nodes: Pick<ReadonlyMap<string, NormalizedNode>, "get">, id: string): string {
  const node = nodes.get(id);
  return node === undefined ? id : nodeName(node);
}
