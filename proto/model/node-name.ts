// The name by which messages and listings refer to a node.

import type { WholeNode } from "./objects.ts";

export function nodeName(node: WholeNode): string {
  return node.description.hostname || node.spec.name || node.id;
}
