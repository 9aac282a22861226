// Updates a node based on its current state.

import type { WarningText } from "../../../../proto/base/warning.ts";
import type { NodeSpec } from "../../../../proto/gen/specs.ts";
import { type NormalizedNode, normalizeNode } from "../../../../proto/model/objects.ts";
import type { OperationClient } from "../../operation.ts";
import { retryOnConflict } from "../../retry-conflict.ts";
import { nodeRef } from "./ref.ts";

interface ChangeOptions {
  readonly ref: string;
  /** Whether to return warnings about the services that the change leaves without a node. */
  readonly warns?: boolean;
  /** Further nodes to drain in the same step. */
  readonly drainWith?: readonly string[];
}

/** Returns the node as it was before the update. `change` returns undefined if there is nothing to do. */
export async function changeNode(
  client: OperationClient,
  { ref, warns = false, drainWith = [] }: ChangeOptions,
  change: (node: NormalizedNode) => Partial<NodeSpec> | undefined,
): Promise<{ readonly node: NormalizedNode; readonly isChanged: boolean; readonly warnings: readonly WarningText[] }> {
  const { signal } = client;
  const control = await client.control();
  const named = await nodeRef(client, ref);
  return retryOnConflict(async () => {
    const node = normalizeNode(await control.getNode({ ref: named }, { signal }));
    const changed = change(node);
    if (changed === undefined) return { node, isChanged: false, warnings: [] };
    const { id, meta, spec } = node;
    const request = { id, version: meta.version, spec: { ...spec, ...changed } };
    const warnings = warns ? (await control.planNodeUpdate(request, { signal })).warnings : [];
    await control.updateNode(
      { ...request, ...(drainWith.length > 0 && { drainWith: { refs: [...drainWith] } }) },
      { signal },
    );
    return { node, isChanged: true, warnings };
  });
}
