// How every page names and describes a task.

import { capitalize } from "../../../../proto/base/text.ts";
import { ContainerStatus_Health } from "../../../../proto/gen/objects.ts";
import { shortImageName } from "../../../../proto/model/image/service-image.ts";
import { nodeNameOf } from "../../../../proto/model/node.ts";
import type { NormalizedTask } from "../../../../proto/model/objects.ts";
import { taskName } from "../../../../proto/model/task/name.ts";
import { TaskState, isFailed, isTerminal, taskStateName, wantsToRun } from "../../../../proto/model/task/state.ts";
import type { Status, TaskRow } from "../../api/common.ts";
import type { Snapshot } from "../../../client/queries/snapshot.ts";

export function taskStatus({ desiredState, status: { container, error, state } }: NormalizedTask): Status {
  const label = capitalize(taskStateName(state));
  if (isFailed(state)) return { tone: "error", label };
  if (isTerminal(state)) return { tone: "neutral", label };
  if (!wantsToRun(desiredState)) return { tone: "neutral", label: "Stopping" };
  if (state !== TaskState.RUNNING) return { tone: error === "" ? "busy" : "warning", label };
  return container?.health === ContainerStatus_Health.UNHEALTHY
    ? { tone: "error", label: "Unhealthy" }
    : { tone: "ok", label };
}

export function taskRow(snapshot: Snapshot, task: NormalizedTask): TaskRow {
  const { id, nodeId, serviceName, status } = task;
  const node = nodeNameOf(snapshot.nodes, nodeId);
  return {
    id,
    name: taskName({ ...task, nodeId: node }),
    service: serviceName,
    nodeId,
    node,
    image: shortImageName(task.spec.container),
    status: taskStatus(task),
    sinceMs: status.atMs,
    error: status.error,
  };
}
