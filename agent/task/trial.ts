// Prepares a standby whose host ports may still be held by the task that it replaces. A trial container is created
// without networks and then removed, which reveals problems with the image, mounts, user or disk space. The real
// container is created when the task starts. A sidecar has a trial too, because its container is created only then.
// So has a task with a kept volume, which can follow a new image only after the previous task has stopped.

import type { NormalizedTask } from "../../proto/model/objects.ts";
import { isFixedPort } from "../../proto/model/network/port.ts";
import { TaskState } from "../../proto/model/task/state.ts";
import { followsImage } from "../../proto/model/volume/anonymous.ts";
import { isSidecar } from "./sidecar-rules.ts";

export function needsTrial(task: NormalizedTask): boolean {
  return task.desiredState === TaskState.READY && mayHaveTrial(task);
}

/** Never turns false during the task's life, so it also works after a daemon restart. */
export function mayHaveTrial(task: NormalizedTask): boolean {
  const { ports, replaces, spec } = task;
  // A task that replaces none may still wait for an earlier one that is stopping.
  if (spec.oneOff === undefined && spec.container.mounts.some(followsImage)) return true;
  return replaces !== "" && (ports.some(isFixedPort) || isSidecar(task));
}

export function withoutNetworks(task: NormalizedTask): NormalizedTask {
  return { ...task, networks: [], ports: [] };
}
