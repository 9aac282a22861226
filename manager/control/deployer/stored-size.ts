// Bounds what a deployer's services add to the managers' state, whatever the user's limits. Every task stores a copy of
// its service's settings, so one request could otherwise exhaust the managers' memory.

import { sum } from "../../../proto/base/arrays.ts";
import { printBytes } from "../../../proto/base/units.ts";
import { ServiceSpec } from "../../../proto/gen/specs.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { completionsOf } from "../../../proto/model/service/mode.ts";
import { peakTasks } from "../../lifecycle/users/quotas/scope.ts";
import type { Review } from "./review.ts";
import type { SpecChange } from "./service-change.ts";

/** The limit per user. With five tasks of history per slot, that much still fits in a snapshot. */
const BYTES_MAX = 128 * 1_048_576;
const TASK_BYTES = 1_024;

export function checkStoredSize(review: Review, changes: readonly SpecChange[]): void {
  const { view } = review;
  const sizeOf = (spec: NormalizedServiceSpec | undefined): number => {
    if (spec === undefined) return 0;
    const tasks = Math.max(1, peakTasks(view, spec), completionsOf(spec) ?? 0);
    return tasks * (TASK_BYTES + ServiceSpec.encode(spec).finish().byteLength);
  };
  const sizeAfter = ({ after, fallback }: SpecChange): number =>
    Math.max(sizeOf(after), sizeOf(after && fallback && { ...after, task: fallback.task }));
  if (changes.every((change) => sizeAfter(change) <= sizeOf(change.before))) return;
  const changed = new Set(changes.map(({ after, before }) => (after ?? before)?.name));
  const others = view.services.all().filter(({ spec }) => review.owns(spec) && !changed.has(spec.name));
  const total = sum([...others.map(({ spec }) => sizeOf(spec)), ...changes.map(sizeAfter)]);
  if (total > BYTES_MAX)
    review.reject(
      `the user's stacks would take ${printBytes(total)} of the cluster's state, and the limit is ${printBytes(BYTES_MAX)}: use fewer tasks, or shorten env or labels`,
    );
}
