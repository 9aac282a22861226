// Builds the ContainerRequest for a task: expands its templates and adds environment variables that identify the task
// to its process.

import { containerIdOf } from "../../proto/base/container-id.ts";
import { resourceVariables } from "../../proto/model/service/generic-resource.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { STACK_LABEL } from "../../proto/model/service/stack.ts";
import { withLogDefault } from "../../proto/model/task/log-driver.ts";
import { taskName } from "../../proto/model/task/name.ts";
import type { ContainerRequest } from "../container/request.ts";
import type { TemplateNode } from "../../proto/model/task/template-context.ts";
import { optionsOf } from "./options.ts";
import { containerIdentity } from "./engine-view.ts";
import { expandTask } from "./templates.ts";
import { metadataAccessOf } from "../../proto/model/network/metadata.ts";
import { managesNetwork } from "../container/guard/exceptions.ts";

/** Throws InvalidArgument if a template expands to an invalid value. */
export function requestOf(requested: NormalizedTask, node: TemplateNode): ContainerRequest {
  const task = expandTask(requested, node);
  const { container, limits } = task.spec;
  const name = taskName(task);
  return {
    id: containerIdOf(task.id),
    title: `${name} (${task.id})`,
    logged: containerIdentity(task),
    spec: withLogDefault(container, task.defaultLog),
    limits,
    options: optionsOf(task),
    variables: {
      TSSWARM_TASK_ID: task.id,
      TSSWARM_TASK_NAME: `${name}.${task.id}`,
      TSSWARM_SERVICE_NAME: task.serviceName,
      TSSWARM_NODE_HOSTNAME: node.hostname,
      ...resourceVariables(task.generic),
    },
    annotations: { "tsswarm.task": task.id, "tsswarm.service": task.serviceName },
    network: networkRequestOf(task),
    ...(task.spec.oneOff && { isOneOff: true }),
    renewal: { id: task.spec.volumeRenewal ?? "", serviceId: task.serviceId, isDue: task.renewsVolumes === true },
    requiredVolumes: task.volumes?.required,
    expectedPaths: task.volumes,
    // Existing services may bind a real Docker daemon's socket, from before tsswarm had its own. Stacks were introduced
    // later, so they never do.
    prefersHostDocker: container.labels[STACK_LABEL] === undefined,
  };
}

export function networkRequestOf({
  blocksMetadata = false,
  id,
  networks,
  ports,
  routeTargets,
  spec,
}: NormalizedTask): ContainerRequest["network"] {
  return {
    taskId: id,
    ...(routeTargets && { isRouted: true }),
    ...(spec.discovery && { hasDiscovery: true }),
    ...(spec.networkOf && { isSidecar: true }),
    networks,
    ports,
    dnsServers: spec.container.dnsServers,
    metadata: metadataAccessOf(spec.container.allowMetadata, blocksMetadata),
    managesNetwork: managesNetwork(spec.container, spec.container.privileged),
  };
}
