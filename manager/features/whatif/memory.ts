// Estimates whether the replacements fit in memory. The scheduler counts only reservations, which many services lack.

import type { Figures, StatsMessage } from "../../../proto/gen/figures.ts";
import { Impact, Impact_Outcome } from "../../../proto/gen/whatif.ts";
import { nodeNameOf } from "../../../proto/model/node.ts";
import { type Outage, lostTasks, replacementOf } from "./outage.ts";

/** The current stats of the nodes that responded, by node ID. */
export type Measured = ReadonlyMap<string, Figures>;

export async function measure(messages: AsyncIterable<StatsMessage>): Promise<Measured> {
  const measured = new Map<string, Figures>();
  for await (const { figures, nodeId } of messages) if (figures[0] !== undefined) measured.set(nodeId, figures[0]);
  return measured;
}

export function memoryImpacts(outage: Outage, measured: Measured): readonly Impact[] {
  const addedBytes = new Map<string, number>();
  for (const task of lostTasks(outage)) {
    const usage = measured.get(task.nodeId)?.services.find(({ name }) => name === task.serviceName);
    const nodeId = replacementOf(outage, task)?.nodeId;
    if (usage !== undefined && nodeId !== undefined)
      addedBytes.set(nodeId, (addedBytes.get(nodeId) ?? 0) + usage.memoryBytes / Math.max(1, usage.tasks));
  }
  return [...addedBytes].flatMap(([nodeId, bytes]) => {
    const { memoryBytes = 0, memoryLimitBytes = 0 } = measured.get(nodeId)?.node ?? {};
    if (memoryLimitBytes === 0 || memoryBytes + bytes <= memoryLimitBytes) return [];
    return Impact.create({
      kind: "capacity",
      objectId: nodeId,
      name: nodeNameOf(outage.before.nodes, nodeId),
      outcome: Impact_Outcome.DEGRADED,
      detail: `it would need ${Math.ceil((100 * (memoryBytes + bytes)) / memoryLimitBytes)}% of its memory (an estimate from current use)`,
      remedy: "add memory or a node, and set --reserve-memory on large services",
    });
  });
}
