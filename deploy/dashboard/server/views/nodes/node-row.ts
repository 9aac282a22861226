// How the overview and the node pages describe a node.

import { NodeStatus_State } from "../../../../../proto/gen/objects.ts";
import { nodeDown } from "../../../../../proto/model/monitoring/conditions.ts";
import { isDown, nodeName } from "../../../../../proto/model/node.ts";
import type { NormalizedNode } from "../../../../../proto/model/objects.ts";
import { isServing } from "../../../../../proto/model/task/state.ts";
import { labelTexts } from "../../../../client/describe/labels.ts";
import { availabilityName, roleName } from "../../../../docker/json/objects.ts";
import type { Status } from "../../../api/common.ts";
import type { NodeRow } from "../../../api/nodes.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";
import { byText } from "../../../api/order.ts";

function nodeStatus(node: NormalizedNode): Status {
  if (node.status.locked === true) return { tone: "error", label: "Locked" };
  if (isDown(node))
    return nodeDown(node) === "well" ? { tone: "neutral", label: "Left" } : { tone: "error", label: "Down" };
  if (node.status.state === NodeStatus_State.UNKNOWN) return { tone: "warning", label: "Unknown" };
  return node.description.shuttingDown ? { tone: "warning", label: "Shutting down" } : { tone: "ok", label: "Ready" };
}

export function nodeRow(snapshot: Snapshot, node: NormalizedNode): NodeRow {
  const { description, id, spec, status } = node;
  return {
    id,
    name: nodeName(node),
    status: nodeStatus(node),
    reason: status.state === NodeStatus_State.READY ? "" : status.message,
    role: roleName(spec.role),
    availability: availabilityName(spec.availability),
    address: status.addr,
    version: description.engineVersion,
    labels: labelTexts(spec.labels).toSorted(),
    runningTasks: isDown(node) ? 0 : snapshot.tasksOn(id).filter(isServing).length,
  };
}

/** Managers first, then by name. */
export function nodeRows(snapshot: Snapshot): readonly NodeRow[] {
  return [...snapshot.nodes.values()]
    .map((node) => nodeRow(snapshot, node))
    .sort((a, b) => byText(a.role, b.role) || byText(a.name, b.name) || byText(a.id, b.id));
}
