// Finds the problems of nodes and managers. Pure.

import { shellWord } from "../../../../proto/base/shell.ts";
import type { ListNodesResponse } from "../../../../proto/gen/control.ts";
import { diskFull, memoryFull, nodeDown } from "../../../../proto/model/monitoring/conditions.ts";
import { isDegraded } from "../../../../proto/model/network/path-check.ts";
import { canVote, spareVotes, voterFault, voterOf } from "../../../../proto/model/node-health.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import { type NormalizedNode, normalizeNode } from "../../../../proto/model/objects.ts";
import { portConflictText } from "../../operations/service/port-conflicts.ts";
import { type Problem, problem } from "./problem.ts";
import type { Evidence } from "./service-problems.ts";

export interface Quorum {
  readonly managers: number;
  /** Those that are reachable and can store changes. */
  readonly reachable: number;
  /** The leader's name, or empty. */
  readonly leader: string;
  /** How many more managers may fail. */
  readonly spare: number;
}

export function* nodeProblems({ alerts = [], snapshot }: Evidence): Generator<Problem> {
  for (const node of snapshot.nodes.values()) {
    const name = shellWord(nodeName(node));
    // The leader's alert also names the volumes that are affected.
    const detail = (event: string): string | undefined =>
      alerts.find((alert) => alert.event === event && alert.objectId === node.id && !alert.unknown)?.reason;
    const down = nodeDown(node);
    if (typeof down === "object") {
      const command = node.status.locked === true ? "tsswarm swarm unlock" : `tsswarm node ps ${name}`;
      yield problem("Node down", { ...about(node), reason: detail("node-down") ?? down.reason, command });
      continue;
    }
    if (typeof memoryFull(node) === "object") {
      const command = `tsswarm --node ${name} stats --no-stream`;
      yield problem("Low on memory", { ...about(node), reason: "its memory is nearly full", command });
    }
    if (typeof diskFull(node) === "object") {
      const reason = detail("disk") ?? "it is nearly out of disk space";
      yield problem("Disk nearly full", { ...about(node), reason, command: diskCommand(node) });
    }
  }
}

/** Finds what only the leader knows, which it adds to its list of nodes. */
export function leaderProblems(response: ListNodesResponse): readonly Problem[] {
  const nodes = response.nodes.map(normalizeNode);
  const { managers, reachable, spare } = quorumOf(nodes);
  const hasFull = nodes.some((node) => voterFault(voterOf(node)) === "disk-full");
  const reason = `${reachable} of ${managers} managers ${hasFull ? "can store changes" : "are reachable"}${spare === 0 ? ": one more failure loses the quorum" : ""}`;
  const command = "tsswarm node ls";
  return [
    ...nodes
      .filter((node) => node.managerStatus !== undefined && !canVote(voterOf(node)))
      .map((node): Problem => ({
        ...(voterFault(voterOf(node)) === "disk-full"
          ? problem("Manager disk full", { ...about(node), reason, command: diskCommand(node) })
          : problem("Manager unreachable", { ...about(node), reason, command })),
        severity: spare > 0 ? "warning" : "error",
      })),
    ...nodes
      .filter(({ status }) => isDegraded(status))
      .map((node) =>
        problem("Node degraded", { ...about(node), reason: node.status.message, command: "tsswarm network doctor" }),
      ),
    ...response.programPorts.map((conflict) =>
      problem("Port in use", {
        subject: conflict.serviceName,
        reason: portConflictText(conflict),
        command: `tsswarm why ${conflict.serviceName}`,
        object: { type: "service", ref: conflict.serviceName },
      }),
    ),
    ...response.warnings.map((warning) =>
      problem("Cluster warning", { subject: "", reason: warning, command, object: { type: "node", ref: "" } }),
    ),
  ];
}

export function quorumOf(nodes: readonly NormalizedNode[]): Quorum {
  const managers = nodes.filter(({ managerStatus }) => managerStatus !== undefined);
  const voters = managers.map(voterOf);
  const leader = managers.find(({ managerStatus }) => managerStatus?.leader === true);
  return {
    managers: managers.length,
    reachable: voters.filter(canVote).length,
    leader: leader === undefined ? "" : nodeName(leader),
    spare: spareVotes(voters),
  };
}

function diskCommand(node: NormalizedNode): string {
  return `tsswarm --node ${shellWord(nodeName(node))} system df`;
}

function about(node: NormalizedNode): Pick<Problem, "object" | "subject"> {
  return { subject: nodeName(node), object: { type: "node", ref: node.id } };
}
