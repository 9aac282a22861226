// Updates a node based on its current state.

import { isDeepStrictEqual } from "node:util";
import { isSwarmError } from "../../../proto/base/errors.ts";
import type { NodeSpec } from "../../../proto/gen/specs.ts";
import { type NormalizedNode, normalizeNode } from "../../../proto/model/objects.ts";
import { optionalWarnings } from "../../../proto/rpc/optional-warnings.ts";
import type { Context } from "../context.ts";
import { retryOnConflict } from "../retry-conflict.ts";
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
  context: Context,
  { ref, warns = false, drainWith = [] }: ChangeOptions,
  change: (node: NormalizedNode) => Partial<NodeSpec> | undefined,
): Promise<{ readonly node: NormalizedNode; readonly isChanged: boolean; readonly warnings: readonly string[] }> {
  const { signal } = context;
  const control = await context.control();
  const named = await nodeRef(context, ref);
  return retryOnConflict(async () => {
    const node = normalizeNode(await control.getNode({ ref: named }, { signal }));
    const changed = change(node);
    if (changed === undefined) return { node, isChanged: false, warnings: [] };
    const { id, meta, spec } = node;
    const request = { id, version: meta.version, spec: { ...spec, ...changed } };
    const warnings = warns ? await optionalWarnings(control.planNodeUpdate(request, { signal })) : [];
    try {
      await control.updateNode(
        { ...request, ...(drainWith.length > 0 && { drainWith: { refs: [...drainWith] } }) },
        { signal },
      );
    } catch (error) {
      // A leader that steps down, as after one slow disk write, cannot tell whether the change was stored. The next can.
      if (!isSwarmError(error, "Internal") || drainWith.length > 0 || includes(spec, changed)) throw error;
      const stored = await control.getNode({ ref: id }, { signal }).catch(() => node);
      if (!includes(normalizeNode(stored).spec, changed)) throw error;
    }
    return { node, isChanged: true, warnings };
  });
}

/** The leader decides the fields that are undefined. */
function includes(spec: NodeSpec, changed: Partial<NodeSpec>): boolean {
  const keys = Object.keys(changed) as readonly (keyof NodeSpec)[];
  return keys.every((key) => changed[key] === undefined || isDeepStrictEqual(spec[key], changed[key]));
}
