// Fills the templates of a task's spec in: environment, hostname and mounts may speak of the service, the task and this node.

import { SwarmError } from "../../proto/base/errors.ts";
import { type Mount, Mount_Type, type Platform } from "../../proto/gen/specs.ts";
import { isHostName } from "../../proto/model/host-name.ts";
import type { WholeTask } from "../../proto/model/objects.ts";
import { taskName } from "../../proto/model/task-name.ts";
import { type TemplateFacts, fillIn, isTemplate } from "../../proto/model/task-template.ts";

export interface NodeFacts {
  readonly hostname: string;
  readonly platform: Platform;
}

/** The task as its container is made. Throws InvalidArgument for what a template makes that cannot be. */
export function filledIn(task: WholeTask, node: NodeFacts): WholeTask {
  const { container } = task.spec;
  const texts = [
    container.hostname,
    ...container.env,
    ...container.mounts.flatMap((each) => [each.source, each.target]),
  ];
  if (!texts.some(isTemplate)) return task;
  const facts = factsOf(task, node);
  const filled = {
    ...container,
    hostname: isTemplate(container.hostname) ? hostnameOf(container.hostname, facts) : container.hostname,
    env: container.env.map((entry) => fillIn(entry, facts)),
    mounts: container.mounts.map((mount) => mountOf(mount, facts)),
  };
  return { ...task, spec: { ...task.spec, container: filled } };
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

function hostnameOf(text: string, facts: TemplateFacts): string {
  const hostname = fillIn(text, facts);
  if (isHostName(hostname)) return hostname;
  throw new SwarmError(
    "InvalidArgument",
    `hostname ${JSON.stringify(text)} becomes ${JSON.stringify(hostname)}, which is no host name: letters, digits, '-', '_' and '.', and 63 characters at most`,
  );
}

function mountOf(mount: Mount, facts: TemplateFacts): Mount {
  const source = mount.type === Mount_Type.VOLUME ? fillIn(mount.source, facts) : pathOf(mount.source, facts);
  return { ...mount, source, target: pathOf(mount.target, facts) };
}

function pathOf(text: string, facts: TemplateFacts): string {
  const path = fillIn(text, facts);
  if (path === text || (path.startsWith("/") && !path.split("/").includes(".."))) return path;
  throw new SwarmError("InvalidArgument", `mount path ${text} becomes ${path}: it must be absolute, without ".."`);
}
