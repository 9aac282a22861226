// The kinds of problems that `status` and the dashboard's overview list, and their order.

import { compareText } from "../../../../proto/base/text.ts";

/** A notice is shown, but nothing is wrong. */
export type Severity = "error" | "warning" | "notice";

/** Worst first. */
const SEVERITIES = {
  "No quorum": "error",
  "Node down": "error",
  "Manager unreachable": "error",
  "Manager disk full": "error",
  "Node degraded": "error",
  "No router": "error",
  "Router failing": "error",
  "Crash loop": "error",
  "Task failed": "error",
  "Requests failing": "error",
  "Route failing": "error",
  "Deploy failed": "error",
  "Update failed": "error",
  "Job failed": "error",
  "Missing replicas": "error",
  "Certificate failed": "error",
  "Certificate expired": "error",
  "Backup failed": "error",
  "Restore test failed": "error",
  "New backup series": "warning",
  "Backup schedule ended": "warning",
  "Backup overdue": "warning",
  "Volume failed over": "warning",
  "Volume unprotected": "warning",
  "Replica outdated or missing": "warning",
  "Disk nearly full": "warning",
  "Volume nearly full": "warning",
  "Low on memory": "warning",
  "Cannot be scheduled": "warning",
  "Deploy rolled back": "warning",
  "Update rolled back": "warning",
  "Update paused": "warning",
  "Certificate not renewed": "warning",
  "Port in use": "warning",
  "Alert firing": "warning",
  "Cluster warning": "warning",
  "Canary waiting": "notice",
  Notice: "notice",
} as const;
const ORDER = Object.keys(SEVERITIES);

export type ProblemKind = keyof typeof SEVERITIES;

export interface Problem {
  readonly kind: ProblemKind;
  readonly severity: Severity;
  /** The name of the node, service, stack, volume or host. Empty for the cluster itself. */
  readonly subject: string;
  readonly reason: string;
  /** What to run next. */
  readonly command: string;
  /** Where it is diagnosed. Nodes and tasks are given by ID, and the rest by name. */
  readonly object: { readonly type: string; readonly ref: string };
  /** Absent if it concerns the whole cluster. "" stands for what is outside any stack. */
  readonly stacks?: readonly string[] | undefined;
  /** The names of the services that it affects. */
  readonly services?: readonly string[] | undefined;
}

export function problem(kind: ProblemKind, fields: Omit<Problem, "kind" | "severity">): Problem {
  return { kind, severity: SEVERITIES[kind], ...fields };
}

export function worstFirst(problems: readonly Problem[]): readonly Problem[] {
  const rank = ({ kind, severity }: Problem): number => ORDER.indexOf(kind) + (severity === "error" ? 0 : ORDER.length);
  return problems.toSorted((a, b) => rank(a) - rank(b) || compareText(a.subject, b.subject));
}
