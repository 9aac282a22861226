// What templates see of a task on its node, and the host name that results. The node gives that name to the container and the leader
// sends it to the task's peers, so both work it out here.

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

/** Empty: its service sets none. Throws InvalidArgument when a template does not result in a host name. */
export function hostnameOf(task: WholeTask, node: NodeFacts): string {
  const text = task.spec.container.hostname;
  if (!isTemplate(text)) return text;
  const hostname = fillIn(text, factsOf(task, node));
  if (isHostName(hostname)) return hostname;
  throw new SwarmError(
    "InvalidArgument",
    `hostname ${JSON.stringify(text)} becomes ${JSON.stringify(hostname)}, which is no host name: letters, digits, '-', '_' and '.', and 63 characters at most`,
  );
}
