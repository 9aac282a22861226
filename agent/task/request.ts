// A task as the engine is asked to run it: with its templates filled in, and what it is told of itself in its environment, for logs and
// answers of its program.

import { containerIdOf } from "../../proto/base/container-id.ts";
import { MachineOptions } from "../../proto/gen/containers.ts";
import { resourceVariables } from "../../proto/model/generic-resource.ts";
import type { WholeTask } from "../../proto/model/objects.ts";
import { STACK_LABEL } from "../../proto/model/stack.ts";
import { taskName } from "../../proto/model/task-name.ts";
import type { ContainerRequest } from "../container/request.ts";
import type { NodeFacts } from "../../proto/model/task-facts.ts";
import { filledIn } from "./fill-in.ts";

/** Throws InvalidArgument for what a template makes that cannot be. */
export function requestOf(asked: WholeTask, node: NodeFacts): ContainerRequest {
  const task = filledIn(asked, node);
  const { container, limits } = task.spec;
  const name = taskName(task);
  return {
    id: containerIdOf(task.id),
    title: `${name} (${task.id})`,
    spec: container,
    limits,
    options: MachineOptions.create(),
    variables: {
      TSSWARM_TASK_ID: task.id,
      TSSWARM_TASK_NAME: `${name}.${task.id}`,
      TSSWARM_SERVICE_NAME: task.serviceName,
      TSSWARM_NODE_HOSTNAME: node.hostname,
      ...resourceVariables(task.generic),
    },
    annotations: { "tsswarm.task": task.id, "tsswarm.service": task.serviceName },
    network: networkRequestOf(task),
    requiredVolumes: task.volumes?.required,
    // Single services could bind a real Docker's socket before this daemon had one; stacks are as new as that.
    prefersMachineDocker: container.labels[STACK_LABEL] === undefined,
  };
}

export function networkRequestOf({ id, networks, ports, spec }: WholeTask): ContainerRequest["network"] {
  return { taskId: id, networks, ports, dnsServers: spec.container.dnsServers };
}
