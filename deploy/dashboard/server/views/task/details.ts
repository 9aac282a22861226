// Describes one task from the store, and reads its current resource usage.

import { capitalize } from "../../../../../proto/base/text.ts";
import { ContainerStatus_Health } from "../../../../../proto/gen/objects.ts";
import type { NormalizedTask } from "../../../../../proto/model/objects.ts";
import { STACK_LABEL } from "../../../../../proto/model/service/stack.ts";
import { taskName } from "../../../../../proto/model/task/name.ts";
import { TaskState, isTerminal, taskStateName } from "../../../../../proto/model/task/state.ts";
import { endText, portText } from "../../../../client/describe/service/summary.ts";
import type { Status } from "../../../api/common.ts";
import type { TaskDetails, TaskViews } from "../../../api/task.ts";
import type { Snapshot } from "../../../../client/queries/snapshot.ts";
import type { ViewContext } from "../../handlers.ts";
import { taskRow } from "../task-row.ts";
import { commandText, healthSettings } from "./describe.ts";

const SLOT_TASKS_MAX = 20;
const HEALTH: Readonly<Record<ContainerStatus_Health, Status | null>> = {
  [ContainerStatus_Health.NONE]: null,
  [ContainerStatus_Health.STARTING]: { tone: "busy", label: "Starting" },
  [ContainerStatus_Health.HEALTHY]: { tone: "ok", label: "Healthy" },
  [ContainerStatus_Health.UNHEALTHY]: { tone: "error", label: "Unhealthy" },
};

/** `ref` is an ID, or a unique prefix such as the CLI prints. */
export function taskDetails(snapshot: Snapshot, ref = ""): TaskDetails | null {
  const exact = snapshot.tasks.get(ref);
  const [task, other] = exact ? [exact] : [...snapshot.tasks.values()].filter(({ id }) => id.startsWith(ref));
  if (task === undefined || other !== undefined || ref === "") return null;
  const { spec, status } = task;
  const { container, state } = status;
  const slot = slotTasks(snapshot, task);
  const first = Math.max(0, slot.indexOf(task) - SLOT_TASKS_MAX / 2);
  return {
    ...taskRow(snapshot, task),
    phase: isTerminal(state) ? "exited" : state >= TaskState.STARTING ? "running" : "waiting",
    acceptsExec: state === TaskState.RUNNING,
    message: state >= TaskState.RUNNING || status.message === taskStateName(state) ? "" : status.message,
    desiredState: capitalize(taskStateName(task.desiredState)),
    stack: task.serviceLabels[STACK_LABEL] ?? "",
    command: commandText([...spec.container.command, ...spec.container.args]),
    containerId: container?.containerId ?? "",
    addresses: task.networks.flatMap(({ addresses, networkId }) =>
      addresses.map((address) => ({ address, network: snapshot.networks.get(networkId)?.spec.name ?? networkId })),
    ),
    ports: portsOf(task),
    createdAtMs: task.meta.createdAtMs,
    exit: container?.exitCode === undefined ? "" : endText({ ...container, exitCode: container.exitCode }),
    restarts: task.restarts,
    health: HEALTH[container?.health ?? ContainerStatus_Health.NONE],
    healthCheck: healthSettings(spec.container.healthcheck),
    slotTasks: slot.slice(first, first + SLOT_TASKS_MAX).map((each) => taskRow(snapshot, each)),
    slotTaskCount: slot.length,
  };
}

function slotTasks(snapshot: Snapshot, task: NormalizedTask): readonly NormalizedTask[] {
  return snapshot
    .tasksOf(task.serviceId)
    .filter((each) => taskName(each) === taskName(task))
    .sort((a, b) => b.generation - a.generation || b.meta.createdAtMs - a.meta.createdAtMs);
}

/** A host port that the node chose is known only from the status. */
function portsOf({ ports, status }: NormalizedTask): readonly string[] {
  const fixed = ports.filter(({ publishedPort }) => publishedPort !== 0 || status.ports.length === 0);
  return [...new Set([...fixed, ...status.ports].map(portText))];
}

export async function taskUsage(
  { control, isPast, signal, snapshot }: ViewContext,
  id = "",
): Promise<TaskViews["taskUsage"]["value"]> {
  const task = snapshot.tasks.get(id);
  if (isPast || task?.status.state !== TaskState.RUNNING) return null;
  const request = { range: undefined, withServices: true, serviceRefs: [task.serviceId], nodeRefs: [task.nodeId] };
  for await (const { figures } of control.stats(request, { signal })) {
    const usage = figures.flatMap(({ tasks }) => tasks).find(({ name }) => name === taskName(task));
    if (usage !== undefined) return { cpus: usage.cpus, bytes: usage.memoryBytes, limitBytes: usage.memoryLimitBytes };
  }
  return null;
}
