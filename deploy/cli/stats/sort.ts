// The sort keys of `top`.

import { SwarmError } from "../../../proto/base/errors.ts";
import type { Usage } from "../../../proto/gen/figures.ts";

export type Sort = "cpu" | "memory" | "connections";

export const SORT_VALUES: Readonly<Record<Sort, (usage: Usage) => number>> = {
  cpu: ({ cpus, cpusTotal }) => cpus / (cpusTotal || 1),
  memory: ({ memoryBytes }) => memoryBytes,
  connections: ({ connections }) => connections,
};

export function parseSort(text: string): Sort {
  if (Object.hasOwn(SORT_VALUES, text)) return text as Sort;
  throw new SwarmError("InvalidArgument", "it must be cpu, memory or connections");
}
