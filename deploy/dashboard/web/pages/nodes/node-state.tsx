// A node's state and role, combining the stored state with what the leader reports.

import "./nodes.css";
import type { VNode } from "preact";
import type { NodeHealth, NodeRow } from "../../../api/nodes.ts";
import { useView } from "../../connection/calls.ts";
import { Badge } from "../../ui/status.tsx";

const AVAILABILITIES: Readonly<Record<string, string>> = { pause: "Paused", drain: "Drained" };

/** Undefined while it loads, and "unknown" while the leader does not respond. */
export function useNodeHealth(): NodeHealth | "unknown" | undefined {
  const { error, value } = useView("nodeHealth", {});
  return error === undefined ? value : "unknown";
}

export type Health = ReturnType<typeof useNodeHealth>;

export function withHealth<Node extends NodeRow>(node: Node, health: Health): Node {
  const reason = typeof health === "object" && node.status.tone === "ok" ? health.degraded[node.id] : undefined;
  return reason === undefined ? node : { ...node, status: { tone: "error", label: "Degraded" }, reason };
}

export function NodeBadges({ node }: { readonly node: NodeRow }): VNode {
  const availability = AVAILABILITIES[node.availability];
  return (
    <span class="node-badges">
      <Badge {...node.status} />
      {availability !== undefined && <Badge tone="neutral" label={availability} />}
    </span>
  );
}
