// Arranges the result of the network doctor as a matrix of the paths between nodes. Pure.

import { capitalize } from "../../../../../proto/base/text.ts";
import type { DoctorNode, DoctorPath, NetworkDoctorResponse } from "../../../../../proto/gen/control.ts";
import { vxlanOverhead } from "../../../../../proto/model/network/driver.ts";
import { DOCTOR_PATHS_MAX } from "../../../../../proto/model/network/path-check.ts";
import { latency, problemsOf, requirementsText, verdictText } from "../../../../client/describe/network-doctor.ts";
import type { DoctorReport, MatrixRow, PathKind } from "../../../api/resources.ts";
import { byName } from "../../../api/order.ts";

export const MATRIX_NODES_MAX = 128;

export function doctorReport(found: NetworkDoctorResponse): DoctorReport {
  const { findings, networkMtu, nodes, paths, pathsTried } = found;
  const problems = problemsOf(found);
  const affected = new Set(problems.flatMap(({ nodeIds }) => nodeIds));
  const shown = nodes
    .toSorted((a, b) => Number(affected.has(b.id)) - Number(affected.has(a.id)))
    .slice(0, MATRIX_NODES_MAX)
    .sort(byName);
  const listed = new Map(paths.map((path) => [`${path.fromId} ${path.toId}`, path]));
  const hasOnlyProblems = paths.length < pathsTried;
  const peers = nodes.filter(({ addr }) => addr !== "").length - 1;

  const cell = ({ from, to }: Readonly<Record<"from" | "to", DoctorNode>>): MatrixRow["cells"][number] => {
    if (from === to) return { kind: "self", detail: "" };
    const path = listed.get(`${from.id} ${to.id}`);
    if (path !== undefined) {
      const kind = kindOf(path, networkMtu === 0 ? 0 : networkMtu + vxlanOverhead(to.addr));
      return { kind: kind === "ok" && hasOnlyProblems ? "problem" : kind, detail: detailOf(path) };
    }
    if (!hasOnlyProblems || from.addr === "" || to.addr === "") return { kind: "unprobed", detail: "" };
    // An unlisted path is healthy only if it was certainly probed, and the list of problems is complete.
    const isHealthy = paths.length < DOCTOR_PATHS_MAX && (from.from === peers || to.to === peers);
    return { kind: isHealthy ? "ok" : "unreported", detail: "" };
  };

  return {
    verdict: verdictText(found),
    findings: [...problems, ...findings.filter((each) => !problems.includes(each))].map((finding) => ({
      isProblem: problems.includes(finding),
      text: capitalize(finding.text),
    })),
    rows: shown.map((from) => ({
      id: from.id,
      name: from.name,
      address: from.addr,
      absence: from.silence,
      cells: shown.map((to) => cell({ from, to })),
    })),
    notes: [
      networkMtu > 0 && requirementsText(found),
      hasOnlyProblems && "In a cluster of this size, only paths with a problem come with measurements.",
      shown.length < nodes.length &&
        `The matrix shows ${shown.length} of ${nodes.length} nodes, and prefers those with problems.`,
    ].filter((note) => note !== false),
  };
}

function kindOf({ direct, mtu, rttUs, tunnel, tunnelRttUs }: DoctorPath, neededMtu: number): PathKind {
  if (!tunnel) return direct ? "no-vxlan" : "lost";
  if (!direct) return "no-udp";
  if (rttUs === undefined && tunnelRttUs === undefined) return "no-reply";
  return mtu > 0 && mtu < neededMtu ? "small-mtu" : "ok";
}

function detailOf({ mtu, rttUs, tunnelRttUs }: DoctorPath): string {
  const us = rttUs ?? tunnelRttUs;
  return [...(us === undefined ? [] : [latency(us)]), ...(mtu === 0 ? [] : [`MTU ${mtu}`])].join(" · ");
}
