// Decides which services and tasks count as users of a network.

import type { NormalizedNetwork, NormalizedService, NormalizedTask } from "../objects.ts";
import { isOnNetwork } from "../task/networks.ts";
import { TaskState, isTerminal, wantsToRun } from "../task/state.ts";
import { isIngressPort } from "./port.ts";

/** The users of the ingress network are the services with ingress ports. */
export function usesNetwork(service: NormalizedService, { id, spec }: NormalizedNetwork): boolean {
  if (service.pendingDelete) return false;
  return spec.ingress ? service.spec.endpoint.ports.some(isIngressPort) : isOnNetwork(service.spec.task, id);
}

/** Returns undefined if the task is not attached, has exited or will never start. */
export function addressesOn(task: NormalizedTask, networkId: string): readonly string[] | undefined {
  if (isTerminal(task.status.state)) return undefined;
  if (task.status.state < TaskState.ASSIGNED && !wantsToRun(task.desiredState)) return undefined;
  return task.networks.find((each) => each.networkId === networkId)?.addresses;
}
