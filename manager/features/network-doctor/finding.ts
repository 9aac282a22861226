// Builds one finding of `network doctor`. Pure.

import { type DoctorFinding, DoctorFinding_Severity } from "../../../proto/gen/control.ts";
import type { MeasuredNode } from "./measurements.ts";

/** Maximum nodes listed by name in a message. */
const LISTED_MAX = 8;

export function finding(
  kind: string,
  nodes: readonly MeasuredNode[],
  text: string,
  severity: DoctorFinding_Severity = DoctorFinding_Severity.PROBLEM,
): DoctorFinding {
  return { severity, kind, nodeIds: nodes.map(({ id }) => id), text };
}

export function listed(nodes: readonly MeasuredNode[]): string {
  const names = nodes.slice(0, nodes.length > LISTED_MAX ? LISTED_MAX - 1 : LISTED_MAX).map(({ name }) => name);
  const last = nodes.length > LISTED_MAX ? `${nodes.length - names.length} others` : (names.pop() ?? "");
  return names.length === 0 ? last : `${names.join(", ")} and ${last}`;
}
