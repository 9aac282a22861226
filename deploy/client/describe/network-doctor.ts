// Summarizes the result of the network doctor.

import { count } from "../../../proto/base/text.ts";
import { type DoctorFinding, DoctorFinding_Severity, type NetworkDoctorResponse } from "../../../proto/gen/control.ts";

/** Long enough for a hundred nodes that cannot reach each other. */
export const NETWORK_DOCTOR_MS = 180_000;

export function problemsOf({ findings }: NetworkDoctorResponse): readonly DoctorFinding[] {
  return findings.filter(({ severity }) => severity === DoctorFinding_Severity.PROBLEM);
}

export function verdictText(found: NetworkDoctorResponse): string {
  const { nodes, pathsTried } = found;
  const problems = problemsOf(found);
  const requested = nodes.filter(({ silence }) => silence === "").length;
  const what = `${count(requested, "node")} of ${nodes.length}, ${count(pathsTried, "path")} between them (one per direction)`;
  const verdict = problems.length === 0 ? "No problems found" : `${count(problems.length, "problem")} found`;
  return `${verdict}: ${what}.`;
}

export function requirementsText(found: NetworkDoctorResponse): string {
  const { dataPathPort, ingressEncrypted = false, networkMtu, pathMtuNeeded, wireguardPort } = found;
  const ports = [
    ...(ingressEncrypted ? [] : [`VXLAN uses UDP port ${dataPathPort}`]),
    ...(wireguardPort === undefined ? [] : [`WireGuard uses UDP port ${wireguardPort}`]),
  ];
  return `Networks have an MTU of up to ${networkMtu}, which needs a path MTU of ${pathMtuNeeded}; ${ports.join(", and ")}.`;
}

export function latency(us: number | undefined): string {
  return us === undefined ? "-" : `${(us / 1_000).toFixed(us < 10_000 ? 2 : 0)}ms`;
}
