// Derives the quorum and the nodes' problems from a ListNodes response, which adds what only the leader knows.

import type { ListNodesResponse } from "../../../../../proto/gen/control.ts";
import { isDegraded } from "../../../../../proto/model/network/path-check.ts";
import { normalizeNode } from "../../../../../proto/model/objects.ts";
import { leaderProblems, quorumOf } from "../../../../client/queries/status/node-problems.ts";
import { managerStatusName } from "../../../../docker/json/objects.ts";
import type { NodeHealth } from "../../../api/nodes.ts";
import { attentionOf } from "../overview/attention.ts";

export function nodeHealth(response: ListNodesResponse): NodeHealth {
  const nodes = response.nodes.map(normalizeNode);
  const managers = nodes.filter(({ managerStatus }) => managerStatus !== undefined);
  const degraded = nodes.filter(({ status }) => isDegraded(status));
  return {
    quorum: quorumOf(managers),
    managers: Object.fromEntries(managers.map((node) => [node.id, managerStatusName(node)])),
    degraded: Object.fromEntries(degraded.map(({ id, status }) => [id, status.message])),
    attention: attentionOf(leaderProblems(response)).items,
  };
}
