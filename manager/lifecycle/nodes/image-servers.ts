// Warns in node listings about nodes that should share their images but do not.

import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import { compareText } from "../../../proto/base/text.ts";

export interface ImageServers {
  /** The host:port of the node's image server. Undefined if it has none or has not reported one. */
  addressOf(node: NormalizedNode): string | undefined;
  /** Why nodes are not serving images, keyed by node ID. */
  problems(): ReadonlyMap<string, string>;
}

const WARNINGS_MAX = 5;

/** Returns a warning for each node that should serve images but does not. */
export function imageServerWarnings(
  nodes: readonly NormalizedNode[],
  gates: ImageServers | undefined,
): readonly WarningText[] {
  const problems = gates?.problems();
  if (problems === undefined || problems.size === 0) return [];
  return nodes
    .flatMap((node) => {
      const problem = problems.get(node.id);
      return problem === undefined
        ? []
        : [asWarning("node-trouble", `node ${nodeName(node)} is not serving images to other nodes: ${problem}`)];
    })
    .sort(compareText)
    .slice(0, WARNINGS_MAX);
}
