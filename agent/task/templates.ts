// Expands the templates in a task's environment, hostname and mounts, which can refer to the service, the task and the
// node.

import { invalid, isSwarmError } from "../../proto/base/errors.ts";
import { type Mount, Mount_Type } from "../../proto/gen/specs.ts";
import type { NormalizedTask } from "../../proto/model/objects.ts";
import { type TemplateNode, templateContextOf, hostnameOf } from "../../proto/model/task/template-context.ts";
import { type TemplateContext, checkTemplate, renderTemplate, isTemplate } from "../../proto/model/task/template.ts";

/** Returns the task with its templates expanded. Throws InvalidArgument if a result is invalid. */
export function expandTask(task: NormalizedTask, node: TemplateNode): NormalizedTask {
  const { container } = task.spec;
  const texts = [
    container.hostname,
    ...container.env,
    ...container.mounts.flatMap((each) => [
      each.source,
      each.target,
      ...Object.values(each.volumeLabels),
      ...Object.values(each.volumeOptions),
    ]),
  ];
  if (!texts.some(isTemplate)) return task;
  const info = templateContextOf(task, node);
  const filled = {
    ...container,
    hostname: hostnameOf(task, node),
    env: container.env.map((entry) => renderTemplate(entry, info)),
    mounts: container.mounts.map((mount) => mountOf(mount, info)),
  };
  return { ...task, spec: { ...task.spec, container: filled } };
}

function mountOf(mount: Mount, info: TemplateContext): Mount {
  const expand = mount.type === Mount_Type.VOLUME ? renderTemplate : pathOf;
  const source = mount.type === Mount_Type.IMAGE ? mount.source : expand(mount.source, info);
  return {
    ...mount,
    source,
    target: pathOf(mount.target, info),
    volumeLabels: valuesOf(mount.volumeLabels, info),
    volumeOptions: valuesOf(mount.volumeOptions, info),
  };
}

function valuesOf(map: Readonly<Record<string, string>>, info: TemplateContext): Record<string, string> {
  return Object.fromEntries(Object.entries(map).map(([key, text]) => [key, renderIfValid(text, info)]));
}

/** Managers do not validate these values, and stored services may have braces in a CIFS password, for example. */
function renderIfValid(text: string, info: TemplateContext): string {
  try {
    checkTemplate(text);
  } catch (error) {
    if (isSwarmError(error, "InvalidArgument")) return text;
    throw error;
  }
  return renderTemplate(text, info);
}

function pathOf(text: string, info: TemplateContext): string {
  const path = renderTemplate(text, info);
  if (path === text || (path.startsWith("/") && !path.split("/").includes(".."))) return path;
  throw invalid(`mount path ${text} expands to ${path}: it must be absolute and must not contain ".."`);
}
