// Gives the images that a preview builds names of their own. Under the file's names, its builds would move the tags that
// other stacks deploy from.

import { includesStackName } from "../../../../proto/model/service/stack-name.ts";
import { mapNamed } from "../location.ts";
import type { Model, Service } from "../types.ts";

export function withPreviewImages(model: Model, stack: string): Model {
  const isBuilt = ({ build, skipsBuild }: Service): boolean => build !== undefined && skipsBuild !== true;
  const renamed = new Map<string, string>();
  const built = mapNamed(model.services, (service, key): Service => {
    const { build, image = "" } = service;
    if (build === undefined || !isBuilt(service)) return service;
    // A Dockerfile may start from an image that an earlier service builds, and knows it by the file's name.
    const bases = [...renamed]
      .filter(([name]) => name !== image)
      .map(([name, own]) => [name, `docker-image://${own}`] as const);
    const isShared = image !== "" && !includesStackName(image, stack);
    if (isShared && !renamed.has(image)) renamed.set(image, `${stack}-${key}`.toLowerCase());
    const tags = build.tags?.filter((tag) => includesStackName(tag, stack));
    const contexts = { ...Object.fromEntries(bases), ...build.additional_contexts };
    return { ...service, build: { ...build, tags, additional_contexts: contexts } };
  });
  const services = mapNamed(built, (service): Service => {
    const image = renamed.get(service.image ?? "");
    return image === undefined ? service : { ...service, image };
  });
  return { ...model, services };
}
