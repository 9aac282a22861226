// Reads and changes one message of a service's task template, for the sections of the field table.

import type { WholeServiceSpec, WholeTaskSpec } from "../model/objects.ts";

type Part = "container" | "limits" | "reservations" | "restart" | "placement";

export function inTask<K extends Part>(
  part: K,
): {
  readonly get: (spec: WholeServiceSpec) => WholeTaskSpec[K];
  readonly set: (spec: WholeServiceSpec, change: Partial<WholeTaskSpec[K]>) => WholeServiceSpec;
} {
  return {
    get: (spec) => spec.task[part],
    set: (spec, change) => ({ ...spec, task: { ...spec.task, [part]: { ...spec.task[part], ...change } } }),
  };
}
