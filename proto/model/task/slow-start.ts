// A task with exclusive data may migrate it when it starts, and a migration that is interrupted can leave data that no
// version opens. So no health check, time limit or automatic rollback stops such a task before it is ready.

import { ContainerStatus_Health } from "../../gen/objects.ts";
import type { NormalizedTask } from "../objects.ts";
import { STACK_LABEL } from "../service/stack.ts";
import { UPDATE_CAUSE } from "../service/update-plan.ts";
import { TaskState, wantsToRun } from "./state.ts";
import { isSlowToStart } from "./status.ts";

const { HEALTHY, NONE } = ContainerStatus_Health;

/** Whether the task has exclusive data, and only its health check or its routed ports keep it from running. */
export function mayBeMigrating({ desiredState, hasExclusiveData, status }: NormalizedTask): boolean {
  if (hasExclusiveData !== true || !wantsToRun(desiredState) || status.state !== TaskState.STARTING) return false;
  const { closedPorts, container } = status;
  const health = container?.health ?? NONE;
  // A healthy program that listens on other ports has finished starting, so its route is wrong.
  if (health === HEALTHY) return (closedPorts?.listeners.length ?? 0) === 0;
  if (health !== NONE) return true;
  // Without a health check, other listeners prove nothing: a program may serve metrics or loopback while it migrates.
  return closedPorts !== undefined || isSlowToStart(status);
}

/** Why the task is left running, and what the user can do. Viewers see it. */
export function migrationAdvice({ cause, serviceLabels, serviceName }: NormalizedTask): string {
  const stack = serviceLabels[STACK_LABEL];
  const own = `"tsswarm service ${cause === UPDATE_CAUSE ? "rollback" : "update --force"} ${serviceName}"`;
  const commands = stack === undefined ? own : `"tsswarm stack cancel ${stack}" (outside a deploy, ${own})`;
  return `it may be migrating its data, so it is left running: keep waiting, or interrupt it with ${commands}`;
}
