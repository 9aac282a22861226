// Formats a commit as trace lines. Each begins with the service's name, so that `grep` shows the history of one
// service.

import type { NormalizedService, NormalizedTask } from "../../../proto/model/objects.ts";
import { replicasOf } from "../../../proto/model/service/mode.ts";
import { taskStateName } from "../../../proto/model/task/state.ts";
import { currentPlan, failureActionName, orderWord } from "../../../proto/model/service/update-plan.ts";
import { type Change, titleOf } from "./change.ts";
import { releaseOf } from "./specs.ts";

export function describeChange({ before, after }: Change): readonly string[] {
  const lines = [
    ...changed(before.service, after.service, describeService),
    ...[...after.tasks.values()].flatMap((task) => changed(before.tasks.get(task.id), task, describeTask)),
  ];
  return lines.map((line) => `[${after.service.spec.name}] ${line}`);
}

function changed<T>(old: T | undefined, now: T, describe: (object: T) => string): readonly string[] {
  return old === now || (old !== undefined && describe(old) === describe(now)) ? [] : [describe(now)];
}

function describeService(service: NormalizedService): string {
  const { spec, updateStatus: status } = service;
  const plan = currentPlan(service);
  const rules = `${orderWord(plan)}, ${plan.parallelism} at once, on failure ${failureActionName(plan.failureAction)}`;
  return `is ${releaseOf(spec.task)} x ${replicasOf(spec) ?? "global"} (${rules}, canary ${status?.canary ?? 0}): ${status?.message ?? ""}`;
}

function describeTask(task: NormalizedTask): string {
  const { desiredState, nodeId, status } = task;
  return `${titleOf(task)} wanted ${taskStateName(desiredState)}, is ${taskStateName(status.state)} ${nodeId} ${status.error}`;
}
