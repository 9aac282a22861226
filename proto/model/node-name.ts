// The name by which messages and listings refer to a node.

import type { NormalizedNode } from "./objects.ts";

export function nodeName(node: NormalizedNode): string {
  return node.description.hostname || node.spec.name || node.id;
}
