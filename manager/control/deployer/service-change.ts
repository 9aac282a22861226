// What a request does to a service, including the earlier specs that it can bring back.

import { UpdateConfig_FailureAction } from "../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { extraCanarySlots } from "../../../proto/model/routes/canary-tasks.ts";
import { hasSameSettings } from "../../../proto/model/service/docker-form.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { isRollback } from "../../../proto/model/service/update-plan.ts";
import { workingSpecOf } from "../../../proto/model/service/working-spec.ts";

/** An undefined spec means that the service does not exist. */
export interface SpecChange {
  readonly before: NormalizedServiceSpec | undefined;
  readonly after: NormalizedServiceSpec | undefined;
  /** An earlier task spec that a canary or an automatic rollback can start, possibly with the new replica count. */
  readonly fallback?: NormalizedServiceSpec | undefined;
  /** Tasks of a traffic canary that can run beside the replicas. */
  readonly extraTasks?: number | undefined;
  /** The spec that a failed stack deploy restores, if that is not `before`. */
  readonly restored?: NormalizedServiceSpec | undefined;
}

/** Whether the spec runs nothing that `before` does not: it is the same, or only has fewer replicas. */
export function isReduction({ after, before }: SpecChange): boolean {
  if (before === undefined || after === undefined) return false;
  const isSmaller = (replicasOf(after) ?? Infinity) < (replicasOf(before) ?? 0);
  return hasSameSettings(isSmaller ? { ...after, mode: before.mode } : after, before);
}

export function changeOfService({
  object,
  old,
}: {
  readonly old: NormalizedService | undefined;
  readonly object: NormalizedService;
}): SpecChange {
  const { pendingDelete, spec, updateStatus } = object;
  const earlier = workingSpecOf(object);
  // A canary starts additional tasks from the earlier spec. A rollback to the spec that runs now gains nothing.
  const isCanary = (updateStatus?.canary ?? 0) > 0;
  const rollsBack = spec.update.failureAction === UpdateConfig_FailureAction.ROLLBACK && !isRollback(updateStatus);
  const fallback = isCanary || (rollsBack && earlier !== old?.spec) ? earlier : undefined;
  return { before: old?.spec, after: pendingDelete ? undefined : spec, fallback, extraTasks: peakExtraTasks(object) };
}

export function peakExtraTasks(service: NormalizedService): number {
  return extraCanarySlots(service, service.spec.autoscale?.max);
}
