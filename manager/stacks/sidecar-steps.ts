// A sidecar's step does not wait until its target is ready, because the target's health check or routed port may need
// the sidecar.

import { type NormalizedStep, StepKind, StepState } from "../../proto/model/service/stack.ts";
import { isOutdated } from "../../proto/model/task/outdated.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { liveService } from "../store/lookups.ts";
import type { Turn } from "./turn.ts";

/** The positions that the step waits for. A sidecar's target is left out once `hasBegun` accepts it. */
export function withoutTarget(
  turn: Turn,
  step: NormalizedStep,
  hasBegun: (target: NormalizedStep, turn: Turn) => boolean,
): readonly number[] {
  const spec = step.service ?? liveService(turn.tx, step.objectId)?.spec;
  const name = (spec?.task?.networkOf ?? step.specBefore?.task?.networkOf)?.service;
  if (name === undefined) return step.after;
  const target = turn.steps().find((other) => other.kind === StepKind.SERVICE && other.name === name);
  return step.after.filter((position) => position !== target?.position || !hasBegun(target, turn));
}

/** Until a task of the target's latest version starts, the sidecar would join the earlier one. */
export function isJoinable(target: NormalizedStep, { tx }: Turn): boolean {
  const service = liveService(tx, target.objectId);
  const hasStarted = (state: TaskState): boolean => state === TaskState.STARTING || state === TaskState.RUNNING;
  if (service === undefined || target.state === StepState.WAITING) return false;
  return tx.tasks.byService(service.id).some((task) => hasStarted(task.status.state) && !isOutdated(tx, task, service));
}
