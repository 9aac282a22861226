// Describes a task's container to the engine, with the name and labels that Docker uses and that filters and tools
// expect.

import { ContainerConfig, NetworkPlace } from "../../proto/gen/containers.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { taskName } from "../../proto/model/task/name.ts";
import { isTerminal } from "../../proto/model/task/state.ts";
import { normalizeConfig } from "../engine/config.ts";
import type { TaskContainerSource } from "../engine/task-container.ts";
import type { NormalizedConfig } from "../engine/types.ts";
import type { TemplateNode } from "../../proto/model/task/template-context.ts";
import { expandTask } from "./templates.ts";

export function taskContainerSource(
  task: NormalizedTask,
  node: TemplateNode,
): Omit<TaskContainerSource, "unit" | "health" | "quiesce"> {
  const name = `${taskName(task)}.${task.id}`;
  const { createdAtMs } = task.meta;
  const startedAtMs = task.runningAtMs || task.status.atMs;
  const endedAtMs = isTerminal(task.status.state) ? task.status.atMs : 0;
  return { name, createdAtMs, startedAtMs, endedAtMs, config: () => configOf(expandTask(task, node), name) };
}

function configOf(task: NormalizedTask, name: string): NormalizedConfig {
  const { container, limits } = task.spec;
  const labels = {
    ...container.labels,
    "com.docker.swarm.node.id": task.nodeId,
    "com.docker.swarm.service.id": task.serviceId,
    "com.docker.swarm.service.name": task.serviceName,
    "com.docker.swarm.task": "",
    "com.docker.swarm.task.id": task.id,
    "com.docker.swarm.task.name": name,
  };
  const attachments = task.networks.map(({ networkId }) => NetworkPlace.create({ network: networkId }));
  const plain = ContainerConfig.create({ networkMode: "bridge" });
  return normalizeConfig({ ...plain, container: { ...container, labels }, limits, places: attachments });
}
