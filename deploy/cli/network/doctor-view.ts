// Formats the result of `network doctor` as a node table with numbered findings, or as JSON. Pure.

import { capitalize } from "../../../proto/base/text.ts";
import { asWarning, labeled } from "../../../proto/base/warning.ts";
import {
  DoctorFinding_Severity,
  type DoctorNode,
  type DoctorPath,
  type NetworkDoctorResponse,
} from "../../../proto/gen/control.ts";
import type { Json } from "../../docker/json/value.ts";
import { latency, problemsOf, requirementsText, verdictText } from "../../client/describe/network-doctor.ts";
import { table } from "../../client/describe/table.ts";

export function doctorText(found: NetworkDoctorResponse, options: { readonly verbose: boolean }): string {
  const { findings, nodes } = found;
  const problems = problemsOf(found);
  const notes = findings.filter((each) => !problems.includes(each));
  return [
    table([
      ["NODE", "ADDRESS", "TO OTHERS", "FROM OTHERS", "PATH MTU", "LATENCY", "CLOCK", "MENDED"],
      ...nodes.map(nodeLine),
    ]),
    ...(options.verbose ? ["\n", pathTable(found)] : []),
    "\n",
    found.networkMtu === 0 ? "" : `${requirementsText(found)}\n`,
    `${verdictText(found)}\n`,
    ...problems.map(({ text }, at) => `\n${at + 1}. ${capitalize(text)}\n`),
    ...notes.map(({ text }) => `\n${labeled(asWarning("network-trouble", capitalize(text)), "Note")}\n`),
  ].join("");
}

const PATH_HEADINGS = ["FROM", "TO", "VXLAN", "OTHER UDP", "PATH MTU", "LATENCY", "THROUGH VXLAN"];

function pathTable({ nodes, paths, wireguardPort }: NetworkDoctorResponse): string {
  if (wireguardPort === undefined) return table([PATH_HEADINGS, ...paths.map((path) => pathLine(path, nodes))]);
  const rows = paths.map((path) => [...pathLine(path, nodes), ...wireguardCells(path)]);
  return table([[...PATH_HEADINGS, "WIREGUARD", "HANDSHAKE"], ...rows]);
}

function wireguardCells({ handshakeAgeMs, relayed = false, wireguard }: DoctorPath): readonly string[] {
  if (wireguard === undefined) return ["-", "-"];
  const handshake = handshakeAgeMs === undefined ? "none" : `${Math.round(handshakeAgeMs / 1_000)}s ago`;
  return [wireguard && relayed ? "relayed" : passes(wireguard), handshake];
}

function nodeLine(node: DoctorNode): readonly string[] {
  const isSilent = node.silence !== "" && node.addr === "";
  if (isSilent) return [node.name, "-", "-", "-", "-", "-", "-", "no answer"];
  return [
    node.name,
    node.addr,
    `${node.fromOpen}/${node.from}`,
    `${node.toOpen}/${node.to}`,
    mtuText(node.pathMtu),
    latency(node.rttUs),
    node.clockAheadMs === undefined ? "-" : `${node.clockAheadMs < 0 ? "" : "+"}${node.clockAheadMs}ms`,
    String(node.repairs),
  ];
}

function pathLine(path: DoctorPath, nodes: readonly DoctorNode[]): readonly string[] {
  const nameOf = (id: string): string => nodes.find((node) => node.id === id)?.name ?? id;
  return [
    nameOf(path.fromId),
    nameOf(path.toId),
    passes(path.tunnel),
    passes(path.direct),
    mtuText(path.mtu),
    latency(path.rttUs),
    latency(path.tunnelRttUs),
  ];
}

function passes(does: boolean): string {
  return does ? "ok" : "LOST";
}

function mtuText(mtu: number): string {
  return mtu === 0 ? "-" : String(mtu);
}

export function doctorJson(found: NetworkDoctorResponse): Json {
  return {
    Problems: problemsOf(found).length,
    NetworkMTU: found.networkMtu,
    PathMTUNeeded: found.pathMtuNeeded,
    DataPathPort: found.dataPathPort,
    ...(found.wireguardPort !== undefined && { TunnelPort: found.wireguardPort }),
    Findings: found.findings.map(({ severity, kind, nodeIds, text }) => ({
      Severity: severity === DoctorFinding_Severity.PROBLEM ? "problem" : "note",
      Kind: kind,
      NodeIDs: [...nodeIds],
      Text: capitalize(text),
    })),
    Nodes: found.nodes.map((node) => ({
      ID: node.id,
      Name: node.name,
      Address: node.addr,
      Silence: node.silence,
      ClockAheadMs: node.clockAheadMs ?? null,
      Mended: node.repairs,
      PathMTU: node.pathMtu,
      LatencyUs: node.rttUs ?? null,
    })),
    Paths: found.paths.map((path) => ({
      FromID: path.fromId,
      ToID: path.toId,
      VXLAN: path.tunnel,
      OtherUDP: path.direct,
      PathMTU: path.mtu,
      LatencyUs: path.rttUs ?? null,
      VXLANLatencyUs: path.tunnelRttUs ?? null,
      ...(path.wireguard !== undefined && {
        WireGuard: path.wireguard,
        HandshakeAgeMs: path.handshakeAgeMs ?? null,
        Relayed: path.relayed === true,
      }),
    })),
  };
}
