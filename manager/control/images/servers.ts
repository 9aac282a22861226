// Reports on the servers through which nodes share images, for node listings and `network doctor`.

import { type WarningText, asWarning } from "../../../proto/base/warning.ts";
import { type DoctorFinding, DoctorFinding_Severity } from "../../../proto/gen/control.ts";
import { nodeName } from "../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../proto/model/objects.ts";
import type { MeasuredNode } from "../doctor/measurements.ts";
import { compareText } from "../text.ts";

export interface ImageServers {
  /** The host:port of the node's image server. Undefined if it has none or has not reported one. */
  addressOf(node: NormalizedNode): string | undefined;
  /** Why nodes are not serving images, keyed by node ID. */
  problems(): ReadonlyMap<string, string>;
}

/** Servers that each node probes. In a large cluster, each server is also probed by this many nodes. */
const PROBED_MAX = 8;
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

/** Returns the servers of the nodes after `from`, wrapping around. */
export function imageServersToProbe(nodes: readonly MeasuredNode[], from: MeasuredNode): readonly string[] {
  const at = nodes.indexOf(from);
  return [...nodes.slice(at + 1), ...nodes.slice(0, at)].flatMap(({ gate }) => gate ?? []).slice(0, PROBED_MAX);
}

/** These are only notes, because nodes fall back to the registry. */
export function unreachableImageServers(nodes: readonly MeasuredNode[]): readonly DoctorFinding[] {
  return nodes.flatMap((node) => {
    const text = taken(node) ?? closed(node, nodes);
    if (text === undefined) return [];
    return [{ severity: DoctorFinding_Severity.NOTE, kind: "image-port", nodeIds: [node.id], text }];
  });
}

function taken({ gateProblem = "", name }: MeasuredNode): string | undefined {
  return gateProblem === "" ? undefined : `node ${name} is not serving images to other nodes: ${gateProblem}.`;
}

function closed({ gate, name }: MeasuredNode, nodes: readonly MeasuredNode[]): string | undefined {
  const refused = nodes.flatMap((from) =>
    from.hosts.flatMap(({ addr, error }) => (addr === gate && error !== "" ? [{ from: from.name, error }] : [])),
  );
  const [first] = refused;
  if (gate === undefined || first === undefined) return undefined;
  const others = refused.length === 1 ? "" : ` and ${refused.length - 1} more`;
  return `node ${first.from}${others} cannot get images from node ${name} at ${gate} (TCP): ${first.error}. They pull from the registry instead, and cannot get that node's unpushed images. Allow TCP connections to that port between the nodes.`;
}
