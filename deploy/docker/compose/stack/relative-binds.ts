// Decides which relative binds a node may create under `stack deploy`, which sends no files. Compose creates any missing
// source, but on a node that would put an empty directory in place of the project's files.

import { isWithin } from "../../../../proto/base/path.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { mapNamed } from "../location.ts";
import { type Model, RELATIVE, SHORT, type ServiceMount } from "../types.ts";
import { relativeBinds } from "../up/binds.ts";

interface BindSources {
  readonly deployed: readonly NormalizedService[];
  /** Checks an absolute path on the client. */
  readonly hasFiles: (path: string) => boolean;
}

/** Only a directory that the services fill themselves is created. Any other must exist, as for `docker stack`. */
export function withRequiredSources(model: Model, { deployed, hasFiles }: BindSources): Model {
  const written = relativeBinds(model.services).filter((bind) => bind.read_only !== true);
  const mounts = deployed.flatMap(({ spec }) => spec.task.container.mounts);
  const mayCreate = (path: string): boolean => {
    if (!written.some(({ source = "" }) => isWithin(source, path) || isWithin(path, source))) return false;
    // The client may run on the node, where the files are the service's own. Its tasks must not be replaced for that.
    const current = mounts.find(({ source }) => source === path);
    return current?.bindCreateSrc ?? !hasFiles(path);
  };
  const checked = (mount: ServiceMount): ServiceMount => {
    const { bind, source = "" } = mount;
    const isImplied = mount[RELATIVE] === true && mount[SHORT] === true && bind?.create_host_path === true;
    return isImplied && !mayCreate(source) ? { ...mount, bind: { ...bind, create_host_path: false } } : mount;
  };
  return { ...model, services: mapNamed(model.services, (each) => ({ ...each, volumes: each.volumes?.map(checked) })) };
}
