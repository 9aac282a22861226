// Derives rolling update events from two versions of a service.

import { UpdateStatus_State as State } from "../../../proto/gen/objects.ts";
import type { NormalizedService } from "../../../proto/model/objects.ts";
import { canarySummary } from "../../../proto/model/routes/canary-text.ts";
import { pendingCanary } from "../../../proto/model/routes/canary.ts";
import { STACK_LABEL } from "../../../proto/model/service/stack.ts";
import { isRollback, updateStateName, stopNote } from "../../../proto/model/service/update-plan.ts";
import type { Attributes } from "./attributes.ts";

/** Returns undefined if no update started or changed state. */
export function updateTransition(change: {
  readonly old: NormalizedService | undefined;
  readonly object: NormalizedService;
}): { readonly action: string; readonly attributes: Attributes } | undefined {
  const { id, spec, updateStatus: after } = change.object;
  const before = change.old?.updateStatus;
  if (after === undefined || after.state === State.UNKNOWN) return undefined;
  const isSameUpdate = before?.startedAtMs === after.startedAtMs;
  const isPromotion = isSameUpdate && pendingCanary(before) !== undefined && after.canary === 0 && !isRollback(after);
  if (isSameUpdate && before.state === after.state && !isPromotion) return undefined;
  const begins = isSameUpdate && before.state === State.PAUSED ? "resumed" : "started";
  const isPaused = after.state === State.PAUSED || after.state === State.ROLLBACK_PAUSED;
  return {
    action: isPromotion ? "promoted" : after.state === State.UPDATING ? begins : updateStateName(after.state),
    attributes: {
      name: spec.name,
      service: spec.name,
      "service.id": id,
      stack: spec.labels[STACK_LABEL],
      image: spec.task.container.image,
      reason: isPromotion ? canarySummary(after) : isPaused || after.reason !== "" ? stopNote(after) : "",
    },
  };
}
