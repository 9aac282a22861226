// The warning about services that get no new task, because theirs may still write to shared storage on a down node.

import { shortList } from "../../../../proto/base/text.ts";
import { nodeName } from "../../../../proto/model/node.ts";
import type { ReadTx } from "../../../persistence/store/tx.ts";
import { isLostWriter } from "../writers.ts";

const NAMED_MAX = 5;

export function lostWriters(tx: ReadTx, nodeId: string): readonly string[] {
  const node = tx.nodes.get(nodeId);
  const tasks = tx.tasks.byNode(nodeId).filter((task) => {
    const service = tx.services.get(task.serviceId);
    return service !== undefined && isLostWriter(tx, service, task);
  });
  if (node === undefined || tasks.length === 0) return [];
  const names = shortList([...new Set(tasks.map(({ serviceName }) => serviceName))].sort(), NAMED_MAX);
  return [
    `${names} may still write to shared storage there, and cannot be replaced: bring the node back, or make sure that it is off and run "tsswarm node drain --force ${nodeName(node)}"`,
  ];
}
