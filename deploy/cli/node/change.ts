// Updates a node based on its current state.

import type { NodeSpec } from "../../../proto/gen/specs.ts";
import { type NormalizedNode, normalizeNode } from "../../../proto/model/objects.ts";
import type { Context } from "../context.ts";
import { retryOnConflict } from "../retry-conflict.ts";
import { nodeRef } from "./ref.ts";

/** Returns the node as it was before the update. `change` returns undefined if there is nothing to do. */
export async function changeNode(
  context: Context,
  ref: string,
  change: (node: NormalizedNode) => Partial<NodeSpec> | undefined,
): Promise<{ readonly node: NormalizedNode; readonly isChanged: boolean }> {
  const { signal } = context;
  const control = await context.control();
  const named = await nodeRef(context, ref);
  return retryOnConflict(async () => {
    const node = normalizeNode(await control.getNode({ ref: named }, { signal }));
    const changed = change(node);
    if (changed === undefined) return { node, isChanged: false };
    const { id, meta, spec } = node;
    await control.updateNode({ id, version: meta.version, spec: { ...spec, ...changed } }, { signal });
    return { node, isChanged: true };
  });
}
