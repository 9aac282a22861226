// Update status transitions, with Docker's messages. When too many slots fail, the update continues, pauses or rolls
// back to the last version that ran. A rollback is never rolled back.

import type { UnixMs } from "../../../../proto/base/clock.ts";
import { never } from "../../../../proto/base/assert.ts";
import { count, shortList } from "../../../../proto/base/text.ts";
import { UpdateStatus, UpdateStatus_State } from "../../../../proto/gen/objects.ts";
import { UpdateConfig_FailureAction } from "../../../../proto/gen/specs.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { canaryProgressText } from "../../../../proto/model/routes/canary-text.ts";
import { pendingCanary } from "../../../../proto/model/routes/canary.ts";
import {
  isRollback,
  isUpdateInProgress,
  probationSummary,
  stopNote,
} from "../../../../proto/model/service/update-plan.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import { withKeptCopies } from "../../../../proto/model/volume/kept-copies.ts";
import { workingSpecOf } from "../../../../proto/model/service/working-spec.ts";
import { withScaledCount } from "../../../../proto/model/service/autoscale.ts";
import { because } from "../../../../proto/base/reason.ts";
import { slotLabel } from "../../../../proto/model/task/name.ts";
import { isServing } from "../../../../proto/model/task/state.ts";
import { type Note, compose, quoted, coded, asMessage } from "../../../../proto/model/note.ts";
import { withRetentionOf } from "../../../../proto/model/volume/schedule-warnings.ts";
import type { UpdateView } from "./view.ts";

export type Verdict =
  | { readonly kind: "goOn" | "stop"; readonly service: NormalizedService }
  /** `service` already has the spec of the last version that ran. */
  | { readonly kind: "rollBack"; readonly service: NormalizedService };

export interface RollbackFacts {
  readonly now: UnixMs;
  readonly whyNoRollback: (to: NormalizedServiceSpec) => string | undefined;
}

const NAMES_MAX = 5;

/** Earlier failures are neither counted nor retried. The canary count was set together with the spec. */
export function withUpdateStarted(service: NormalizedService, now: UnixMs): NormalizedService {
  const { canary, failedSlots, forgivenSlots } = service.updateStatus ?? UpdateStatus.create();
  return withStatus(service, {
    ...UpdateStatus.create(),
    state: UpdateStatus_State.UPDATING,
    startedAtMs: now,
    ...asMessage("update in progress"),
    forgivenSlots: [...forgivenSlots, ...failedSlots],
    canary,
  });
}

/** Records new failures and applies the failure action. Any failure rolls a traffic canary back. */
export function afterFailures(before: NormalizedService, view: UpdateView, info: RollbackFacts): Verdict {
  const service = withExcused(before, view);
  const { updateStatus: status } = service;
  const [first] = view.failures;
  if (status === undefined || first === undefined) return { kind: "goOn", service };
  const failedSlots = [...status.failedSlots, ...view.failures.map(({ slot }) => slotLabel(slot.current))];
  const counted = withStatus(service, { ...status, failedSlots });
  if (pendingCanary(status) !== undefined) return rolledBack(counted, first.reason, info);
  const { failureAction, maxFailureRatio } = view.plan;
  // Failed slots that were later scaled away count in both the numerator and the denominator.
  if (failedSlots.length / Math.max(view.slots.length, failedSlots.length) <= maxFailureRatio)
    return { kind: "goOn", service: counted };
  switch (failureAction) {
    case UpdateConfig_FailureAction.CONTINUE:
      return { kind: "goOn", service: counted };
    case UpdateConfig_FailureAction.PAUSE:
      return { kind: "stop", service: paused(counted, first.reason) };
    case UpdateConfig_FailureAction.ROLLBACK:
      if (isRollback(status)) return { kind: "stop", service: paused(counted, first.reason) };
      return rolledBack(counted, first.reason, info);
    default:
      return never(failureAction);
  }
}

/** Records excused slots, so that time spent blocked does not count against them once they can run. */
function withExcused(service: NormalizedService, { excused }: UpdateView): NormalizedService {
  const { updateStatus: status } = service;
  if (status === undefined || excused.length === 0) return service;
  return withStatus(service, { ...status, forgivenSlots: [...status.forgivenSlots, ...excused] });
}

/** Pauses the update after its canary, until the user promotes it or rolls back. */
export function withCanaryHeld(service: NormalizedService): NormalizedService {
  const { canary = 0 } = service.updateStatus ?? {};
  const { name } = service.spec;
  const reason = `after its canary of ${count(canary, "task")}: continue with "service promote ${name}", or revert with "service rollback ${name}"`;
  return paused(service, coded(because("canary-held"), reason));
}

export function withUpdateCompleted(
  service: NormalizedService,
  { fresh, waiting }: UpdateView,
  now: UnixMs,
): NormalizedService {
  const { updateStatus: status } = service;
  if (!isUpdateInProgress(status)) return service;
  const back = isRollback(status);
  const except =
    waiting.length === 0
      ? ""
      : coded(because("slots-skipped"), ` except for ${shortList(waiting, NAMES_MAX)}, which cannot be updated now`);
  const updateStatus = {
    ...status,
    state: back ? UpdateStatus_State.ROLLBACK_COMPLETED : UpdateStatus_State.COMPLETED,
    completedAtMs: now,
    ...asMessage(`${back ? "rollback" : "update"} completed`, except),
    canary: 0,
  };
  const failed = new Set([...status.failedSlots, ...status.forgivenSlots]);
  const hasRun = fresh.some(({ current }) => isServing(current) && !failed.has(slotLabel(current)));
  return {
    ...service,
    updateStatus,
    workingSpec: hasRun
      ? undefined
      : (service.workingSpec ?? (back && fresh.length === 0 ? undefined : service.previousSpec)),
  };
}

/** Adds the reason for a wait to the status message. Otherwise a rollback has the message that gives its cause. */
export function withUpdateProgress(service: NormalizedService, trouble: Note | undefined): NormalizedService {
  const { updateStatus: status } = service;
  const back = isRollback(status);
  if (!isUpdateInProgress(status) || (back && trouble === undefined && probationSummary(status) === "")) return service;
  const title = back ? "rollback in progress" : "update in progress";
  const canary = pendingCanary(status);
  const plain = back || canary === undefined ? title : canaryProgressText(canary);
  const usual = back && status.reason !== "" ? stopNote(status) : plain;
  const next = trouble === undefined ? asMessage(usual) : asMessage(`${title}: `, trouble);
  return next.message === status.message ? service : withStatus(service, { ...status, ...next });
}

export function paused(service: NormalizedService, reason: Note): NormalizedService {
  const status = service.updateStatus ?? UpdateStatus.create();
  const back = isRollback(status);
  const { message, why } = asMessage(`${back ? "rollback" : "update"} paused `, reason);
  const state = back ? UpdateStatus_State.ROLLBACK_PAUSED : UpdateStatus_State.PAUSED;
  return withStatus(service, { ...status, state, message, why, reason: message, whyStopped: why });
}

/**
 * Pauses instead if a rollback is impossible. Afterwards there is no previous spec, so another rollback must name a
 * revision.
 */
export function rolledBack(service: NormalizedService, reason: Note, { now, whyNoRollback }: RollbackFacts): Verdict {
  const spec = workingSpecOf(service);
  const stop = (obstacle: string | Note): Verdict => ({
    kind: "stop",
    service: paused(service, compose(reason, "; ", obstacle)),
  });
  if (spec === undefined) return stop("there is no previous spec to roll back to");
  const rejection = whyNoRollback(spec);
  if (rejection !== undefined) return stop(compose("it cannot be rolled back: ", quoted(rejection)));
  const { message, why } = asMessage("update rolled back ", reason);
  const texts = { message, why, reason: message, whyStopped: why };
  const state = UpdateStatus_State.ROLLBACK_STARTED;
  const trafficCanary = pendingCanary(service.updateStatus);
  // The failed version may have been the first to write to a bound file's volume.
  const { mounts: earlier } = spec.task.container;
  const mounts = withKeptCopies(earlier, [...earlier, ...service.spec.task.container.mounts]);
  return {
    kind: "rollBack",
    service: {
      ...service,
      spec: withRetentionOf(withScaledCount(withMounts(spec, mounts), service.spec), { as: service.previousSpec }),
      previousSpec: undefined,
      workingSpec: undefined,
      specVersion: service.specVersion + 1,
      updateStatus: UpdateStatus.create({ state, startedAtMs: now, ...texts, trafficCanary }),
    },
  };
}

function withStatus(service: NormalizedService, updateStatus: UpdateStatus): NormalizedService {
  return { ...service, updateStatus };
}
