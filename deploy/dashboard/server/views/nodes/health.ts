// Derives the quorum and the nodes' problems from a ListNodes response, which adds what only the leader knows.

import type { ListNodesResponse } from "../../../../../proto/gen/control.ts";
import { ManagerStatus_Reachability } from "../../../../../proto/gen/objects.ts";
import { isDegraded } from "../../../../../proto/model/network/path-check.ts";
import { nodeName } from "../../../../../proto/model/node.ts";
import { type NormalizedNode, normalizeNode } from "../../../../../proto/model/objects.ts";
import { portConflictText } from "../../../../client/operations/service/port-conflicts.ts";
import { managerStatusName } from "../../../../docker/json/objects.ts";
import type { NodeHealth, Quorum } from "../../../api/nodes.ts";
import type { AttentionItem } from "../../../api/common.ts";

const ITEMS_MAX = 50;

export function nodeHealth(response: ListNodesResponse): NodeHealth {
  const nodes = response.nodes.map(normalizeNode);
  const managers = nodes.filter(({ managerStatus }) => managerStatus !== undefined);
  const degraded = nodes.filter(({ status }) => isDegraded(status));
  const quorum = quorumOf(managers);
  const attention: readonly AttentionItem[] = [
    ...managers
      .filter((node) => !isReachable(node))
      .map((node): AttentionItem => ({
        ...about(node),
        tone: quorum.spare > 0 ? "warning" : "error",
        label: "Manager unreachable",
        reason: `${quorum.reachable} of ${quorum.managers} managers are reachable${quorum.spare === 0 ? ": one more failure loses the quorum" : ""}`,
      })),
    ...degraded.map((node): AttentionItem => ({
      ...about(node),
      tone: "error",
      label: "Node degraded",
      reason: node.status.message,
    })),
    ...response.programPorts.map((conflict): AttentionItem => ({
      tone: "warning",
      label: "Port in use",
      subject: conflict.serviceName,
      reason: portConflictText(conflict),
      path: ["services", conflict.serviceName],
    })),
    ...response.warnings.map((reason): AttentionItem => ({
      tone: "warning",
      label: "Cluster warning",
      subject: "",
      reason,
      path: ["nodes"],
    })),
  ];
  return {
    quorum,
    managers: Object.fromEntries(managers.map((node) => [node.id, managerStatusName(node)])),
    degraded: Object.fromEntries(degraded.map(({ id, status }) => [id, status.message])),
    attention: attention.slice(0, ITEMS_MAX),
  };
}

function quorumOf(managers: readonly NormalizedNode[]): Quorum {
  const reachable = managers.filter(isReachable).length;
  const leader = managers.find(({ managerStatus }) => managerStatus?.leader === true);
  return {
    managers: managers.length,
    reachable,
    leader: leader === undefined ? "" : nodeName(leader),
    spare: reachable - (Math.floor(managers.length / 2) + 1),
  };
}

function isReachable({ managerStatus }: NormalizedNode): boolean {
  return managerStatus?.reachability === ManagerStatus_Reachability.REACHABLE;
}

function about(node: NormalizedNode): Pick<AttentionItem, "subject" | "path"> {
  return { subject: nodeName(node), path: ["nodes", node.id] };
}
