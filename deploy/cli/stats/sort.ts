// The sort keys of `top`.

import { invalid } from "../../../proto/base/errors.ts";
import type { Usage } from "../../../proto/gen/figures.ts";
import { trafficSummary } from "../../../proto/model/monitoring/traffic.ts";

export type Sort = "cpu" | "memory" | "connections" | "requests" | "errors" | "latency";

export const SORT_VALUES: Readonly<Record<Sort, (usage: Usage) => number>> = {
  cpu: ({ cpus, cpusTotal }) => cpus / (cpusTotal || 1),
  memory: ({ memoryBytes }) => memoryBytes,
  connections: ({ connections }) => connections,
  requests: ({ traffic }) => traffic?.requests ?? 0,
  errors: ({ traffic }) => (traffic && trafficSummary(traffic).errorShare) ?? 0,
  latency: ({ traffic }) => (traffic && trafficSummary(traffic).p95Ms) ?? 0,
};

export function parseSort(text: string): Sort {
  if (Object.hasOwn(SORT_VALUES, text)) return text as Sort;
  throw invalid("it must be cpu, memory, connections, requests, errors or latency");
}
