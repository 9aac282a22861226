// Decides which of the services with `build` are built, and under which name.

import { resolve } from "node:path";
import { asWarning } from "../../../../proto/base/warning.ts";
import { isRemoteContext } from "../../../../proto/model/image/build-job.ts";
import { locationOf, mapNamed } from "../location.ts";
import { type ReadContext, absolutePath } from "../read-context.ts";
import { type StackScope, isSet } from "../stack/scope.ts";
import type { Build, Model, Service } from "../types.ts";
import { pathInProject } from "./layout.ts";

type Exists = (absolutePath: string) => boolean;

const PULLS = /^(?:always|refresh|daily|weekly|every_.*)$/;

/** Whether a deployed service stays on its digest when the tag moves in the registry. */
export function keepsImage({ pull_policy: policy }: Service): boolean {
  return !PULLS.test(String(policy));
}

export function withChosenBuilds({ model, notes, obstacles, reading }: StackScope, exists: Exists): Model {
  const recipes = new Map<string, string>();
  const services = mapNamed(model.services, (service): Service => {
    const { build, image = "", platform, pull_policy: policy } = service;
    if (build === undefined) return service;
    if (image !== "" && !keepsImage(service)) return { ...service, skipsBuild: true };
    const at = locationOf(service, "build");
    const path = missingInput(build, reading, exists);
    if (path !== undefined) {
      const problem = `${pathInProject({ ...reading, path })} does not exist`;
      if (image !== "" && policy !== "build") {
        notes.add(at, asWarning("image-source", `${problem}, so the image ${image} is used without a build`));
        return { ...service, skipsBuild: true };
      }
      obstacles.add(
        at,
        `cannot build, because ${problem}: get the application's source, or replace build with an image`,
      );
    }
    const recipe = JSON.stringify([build, platform]);
    if (!recipes.has(image)) recipes.set(image, recipe);
    if (image === "" || recipes.get(image) === recipe) return service;
    notes.add(
      at,
      asWarning(
        "image-source",
        `an earlier service builds ${image} differently, so this image is named after its service`,
      ),
    );
    return { ...service, image: undefined };
  });
  return { ...model, services };
}

function missingInput(build: Build, reading: ReadContext, exists: Exists): string | undefined {
  const { context = ".", dockerfile = "" } = build;
  if (isRemoteContext(context)) return undefined;
  const directory = absolutePath(context, reading);
  if (!exists(directory)) return directory;
  if (isSet(build.dockerfile_inline) || (dockerfile === "" && exists(resolve(directory, "dockerfile"))))
    return undefined;
  const path = absolutePath(dockerfile || "Dockerfile", { ...reading, directory });
  return exists(path) ? undefined : path;
}
