// Fetches the nodes' stats and aggregates them for the cluster. A service's usage is the sum over all nodes.

import type { WarningText } from "../../../proto/base/warning.ts";
import { type Figures, StatsRequest, type StatsMessage, Usage } from "../../../proto/gen/figures.ts";
import { UsageSums, totalUsage, sumsByName } from "../../../proto/model/monitoring/stats.ts";
import type { OperationClient } from "../operation.ts";

/** The data of one row. */
export interface StatsEntry {
  /** 0 for live stats. */
  readonly atMs: number;
  readonly usage: Usage;
  /** Set for nodes and tasks. */
  readonly node?: { readonly id: string; readonly name: string };
}

/** Each list is sorted by name, then by time. */
export interface ClusterStats extends Readonly<Record<"nodes" | "services" | "tasks", readonly StatsEntry[]>> {
  /** Requested services that no node knows. */
  readonly unknown: readonly string[];
  readonly warnings: readonly WarningText[];
  /** Infinity if nothing is recorded. */
  readonly oldestMs: number;
}

const collator = new Intl.Collator("en", { numeric: true });

export async function fetchStats(
  client: Pick<OperationClient, "control" | "signal">,
  request: Partial<StatsRequest>,
): Promise<ClusterStats> {
  const control = await client.control();
  const messages = await Array.fromAsync(control.stats(StatsRequest.create(request), { signal: client.signal }));
  return aggregateStats(messages, request);
}

export function aggregateStats(messages: readonly StatsMessage[], request: Partial<StatsRequest>): ClusterStats {
  const timeOf = ({ atMs }: Figures): number => (request.range === undefined ? 0 : atMs);
  const steps = messages.flatMap((message) =>
    [...Map.groupBy(message.figures, timeOf)].map(([atMs, parts]) => {
      return { atMs, parts, node: nodeOf(message), count: parts.reduce((sum, { count }) => sum + count, 0) };
    }),
  );
  const nodes = steps.map(({ atMs, count, node, parts }) => {
    const shares = parts.flatMap((part) => sumsByName([part.node ?? Usage.create()], part.count / count));
    return { atMs, node, usage: { ...totalUsage(shares), name: node.name } };
  });
  const routed = new Set(messages.flatMap(({ routedServices }) => routedServices));
  const idle = messages
    .flatMap(({ services }) => services)
    .map((name) => Usage.create({ name, traffic: routed.has(name) ? {} : undefined }));
  const services = [...Map.groupBy(steps, ({ atMs }) => atMs)].flatMap(([atMs, ofNodes]) => {
    // A node that was up for half of a step contributes half. Otherwise a task that moved would count twice.
    const whole = Math.max(...ofNodes.map(({ count }) => count));
    const sums = new UsageSums();
    for (const usage of idle) sums.add(usage);
    for (const part of ofNodes.flatMap(({ parts }) => parts))
      for (const usage of part.services) sums.add(usage, part.count / whole);
    return sums.all().map((usage) => ({ atMs, usage }));
  });
  const tasks = steps.flatMap(({ atMs, node, parts }) =>
    parts.flatMap((part) => part.tasks).map((usage) => ({ atMs, node, usage })),
  );
  return {
    nodes: sortEntries(nodes),
    services: sortEntries(services),
    tasks: sortEntries(tasks),
    unknown: messages
      .flatMap(({ unknownServices }) => unknownServices)
      .filter((name) => !services.some(({ usage }) => usage.name === name)),
    warnings: messages.flatMap(({ warning }) => warning || []).sort(collator.compare),
    oldestMs: Math.min(...messages.map(({ oldestMs }) => oldestMs || Infinity)),
  };
}

export function sortEntries(entries: readonly StatsEntry[]): readonly StatsEntry[] {
  return entries.toSorted((a, b) => collator.compare(a.usage.name, b.usage.name) || a.atMs - b.atMs);
}

function nodeOf({ nodeId, nodeName }: StatsMessage): NonNullable<StatsEntry["node"]> {
  return { id: nodeId, name: nodeName };
}
