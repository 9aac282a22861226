// Reads and changes one message of a service's task template, for the sections of the field table.

import type { NormalizedServiceSpec, NormalizedTaskSpec } from "../model/objects.ts";

type Part = "container" | "limits" | "reservations" | "restart" | "placement";

export function inTask<K extends Part>(
  part: K,
): {
  readonly get: (spec: NormalizedServiceSpec) => NormalizedTaskSpec[K];
  readonly set: (spec: NormalizedServiceSpec, change: Partial<NormalizedTaskSpec[K]>) => NormalizedServiceSpec;
} {
  return {
    get: (spec) => spec.task[part],
    set: (spec, change) => ({ ...spec, task: { ...spec.task, [part]: { ...spec.task[part], ...change } } }),
  };
}
