// Builds a task's template context and renders its hostname. The node sets the hostname and the leader sends it to the
// task's peers, so both use this code.

import { invalid } from "../../base/errors.ts";
import type { Platform } from "../../gen/specs.ts";
import { isKernelHostName } from "./host-name.ts";
import type { NormalizedTask } from "../objects.ts";
import { taskName } from "./name.ts";
import { type TemplateContext, renderTemplate, isTemplate } from "./template.ts";

export interface TemplateNode {
  readonly hostname: string;
  readonly platform: Platform;
}

export function templateContextOf(task: NormalizedTask, node: TemplateNode): TemplateContext {
  const { architecture, os } = node.platform;
  const { serviceId, serviceLabels, serviceName } = task.spec.oneOff ?? task;
  return {
    Service: { ID: serviceId, Name: serviceName, Labels: serviceLabels },
    Node: { ID: task.nodeId, Hostname: node.hostname, Platform: { OS: os, Architecture: architecture } },
    Task: {
      ID: task.id,
      Name: `${taskName(task)}.${task.id}`,
      Slot: task.slot === 0 ? task.nodeId : String(task.slot),
    },
  };
}

/** Returns "" if the service sets no hostname. Throws InvalidArgument if the template renders to an invalid one. */
export function hostnameOf(task: NormalizedTask, node: TemplateNode): string {
  const text = task.spec.container.hostname;
  if (!isTemplate(text)) return text;
  const hostname = renderTemplate(text, templateContextOf(task, node));
  if (isKernelHostName(hostname)) return hostname;
  throw invalid(
    `hostname ${JSON.stringify(text)} expands to ${JSON.stringify(hostname)}, which is not a valid hostname: use at most 64 bytes, without control characters`,
  );
}
