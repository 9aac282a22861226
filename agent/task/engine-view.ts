// Describes a task's container to the engine, with the name and labels that Docker uses and that filters and tools
// expect.

import { ContainerConfig, NetworkPlace } from "../../proto/gen/containers.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { composeIdentityOf } from "../../proto/model/task/compose-identity.ts";
import { taskName } from "../../proto/model/task/name.ts";
import { isTerminal } from "../../proto/model/task/state.ts";
import { withLogDefault } from "../../proto/model/task/log-driver.ts";
import type { ContainerRequest } from "../container/request.ts";
import { normalizeConfig } from "../engine/config.ts";
import type { TaskContainerSource } from "../engine/task-container.ts";
import type { NormalizedConfig } from "../engine/types.ts";
import type { TemplateNode } from "../../proto/model/task/template-context.ts";
import { expandTask } from "./templates.ts";

export function taskContainerSource(
  task: NormalizedTask,
  node: TemplateNode,
): Omit<TaskContainerSource, "unit" | "health" | "quiesce"> {
  const name = swarmNameOf(task);
  const { createdAtMs } = task.meta;
  const startedAtMs = task.runningAtMs || task.status.atMs;
  const endedAtMs = isTerminal(task.status.state) ? task.status.atMs : 0;
  const [compose, { serviceName }] = [composeIdentityOf(task), task];
  return {
    name,
    compose,
    serviceName,
    createdAtMs,
    startedAtMs,
    endedAtMs,
    config: () => configOf(expandTask(task, node)),
  };
}

/** The name and labels of the task's container. */
export function containerIdentity(task: NormalizedTask): Required<ContainerRequest>["logged"] {
  const name = swarmNameOf(task);
  const compose = composeIdentityOf(task);
  const labels = {
    ...task.spec.container.labels,
    ...compose?.labels,
    "com.docker.swarm.node.id": task.nodeId,
    "com.docker.swarm.service.id": task.serviceId,
    "com.docker.swarm.service.name": task.serviceName,
    "com.docker.swarm.task": "",
    "com.docker.swarm.task.id": task.id,
    "com.docker.swarm.task.name": name,
  };
  return { name: compose?.name ?? name, labels };
}

function swarmNameOf(task: NormalizedTask): string {
  return `${taskName(task)}.${task.id}`;
}

function configOf(task: NormalizedTask): NormalizedConfig {
  const { limits } = task.spec;
  const container = withLogDefault(task.spec.container, task.defaultLog);
  const { labels } = containerIdentity(task);
  const attachments = task.networks.map(({ networkId }) => NetworkPlace.create({ network: networkId }));
  const plain = ContainerConfig.create({ networkMode: "bridge" });
  return normalizeConfig({ ...plain, container: { ...container, labels }, limits, places: attachments });
}
