// Gives the container of a task under `up` the name and labels by which programs find Compose's containers.

import { composeNameOf, serviceKeyOf } from "../network/discovery.ts";
import type { NormalizedTask } from "../objects.ts";
import { COMPOSE_PROJECT_LABEL, STACK_LABEL } from "../service/stack.ts";
import { isOnNetwork } from "./networks.ts";

export interface ComposeIdentity {
  /** Not unique: a slot's tasks share it, and another stack may choose the same `container_name`. */
  readonly name: string;
  readonly labels: Readonly<Record<string, string>>;
  /** The IDs of networks that the file does not name, such as ingress. A proxy must not choose an address on them. */
  readonly hiddenNetworks: readonly string[];
}

/**
 * Compose manages only containers that have the label com.docker.compose.config-hash. Tasks lack it, so that
 * `docker compose` never stops or recreates one.
 */
export function composeIdentityOf(task: NormalizedTask): ComposeIdentity | undefined {
  const { discovery, oneOff } = task.spec;
  const { serviceLabels, serviceName } = oneOff ?? task;
  const project = serviceLabels[STACK_LABEL];
  if (discovery === undefined || project === undefined) return undefined;
  const service = { name: serviceName, labels: serviceLabels };
  const key = serviceKeyOf(service);
  const labels = {
    [COMPOSE_PROJECT_LABEL]: project,
    "com.docker.compose.service": key,
    "com.docker.compose.oneoff": oneOff === undefined ? "False" : "True",
  };
  const hiddenNetworks = task.networks.map(({ networkId }) => networkId).filter((id) => !isOnNetwork(task.spec, id));
  if (oneOff !== undefined) return { name: `${project}-${key}-run-${task.id.slice(0, 12)}`, labels, hiddenNetworks };
  return {
    name: discovery.containerName ?? composeNameOf(service, task.slot),
    labels: { ...labels, "com.docker.compose.container-number": String(Math.max(1, task.slot)) },
    hiddenNetworks,
  };
}
