// Builds a task's template context and renders its hostname. The node sets the hostname and the leader sends it to the
// task's peers, so both use this code.

import { SwarmError } from "../base/errors.ts";
import type { Platform } from "../gen/specs.ts";
import { isHostName } from "./host-name.ts";
import type { WholeTask } from "./objects.ts";
import { taskName } from "./task-name.ts";
import { type TemplateFacts, fillIn, isTemplate } from "./task-template.ts";

export interface NodeFacts {
  readonly hostname: string;
  readonly platform: Platform;
}

export function factsOf(task: WholeTask, node: NodeFacts): TemplateFacts {
  const { architecture, os } = node.platform;
  return {
    Service: { ID: task.serviceId, Name: task.serviceName, Labels: task.serviceLabels },
    Node: { ID: task.nodeId, Hostname: node.hostname, Platform: { OS: os, Architecture: architecture } },
    Task: {
      ID: task.id,
      Name: `${taskName(task)}.${task.id}`,
      Slot: task.slot === 0 ? task.nodeId : String(task.slot),
    },
  };
}

/** Returns "" if the service sets no hostname. Throws InvalidArgument if the template renders to an invalid one. */
export function hostnameOf(task: WholeTask, node: NodeFacts): string {
  const text = task.spec.container.hostname;
  if (!isTemplate(text)) return text;
  const hostname = fillIn(text, factsOf(task, node));
  if (isHostName(hostname)) return hostname;
  throw new SwarmError(
    "InvalidArgument",
    `hostname ${JSON.stringify(text)} expands to ${JSON.stringify(hostname)}, which is not a valid hostname: use at most 63 letters, digits, '-', '_' and '.'`,
  );
}
