// The checks of `network doctor` for the servers through which nodes share images.

import { type DoctorFinding, DoctorFinding_Severity } from "../../../proto/gen/control.ts";
import type { MeasuredNode } from "./measurements.ts";

/** Servers that each node probes. In a large cluster, each server is also probed by this many nodes. */
const PROBED_MAX = 8;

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
