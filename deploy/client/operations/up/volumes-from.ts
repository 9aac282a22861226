// Completes `volumes_from` with the other service's anonymous volumes, which are known only once its image is.

import { cleanPath } from "../../../../proto/base/path.ts";
import type { Mount } from "../../../../proto/gen/specs.ts";
import type { StackService } from "../../../../proto/gen/stacks.ts";
import { withMounts } from "../../../../proto/model/image/mounted-images.ts";
import { type NormalizedService, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import { isKeptAnonymous } from "../../../../proto/model/volume/project-volumes.ts";
import type { ConvertedStack } from "../../../docker/compose/stack/stack.ts";
import type { OnProgress } from "../../operation.ts";
import { withKeptVolumes } from "./anonymous.ts";

interface Request extends Pick<ConvertedStack, "volumesFrom"> {
  readonly stack: string;
  readonly deployed: readonly NormalizedService[];
}

/** Names the anonymous volumes of all services. An inherited volume takes the place of an image's own. */
export function withAnonymousVolumes(
  services: readonly StackService[],
  request: Request,
  onProgress: OnProgress,
): readonly StackService[] {
  const { stack, volumesFrom } = request;
  const done = new Map<StackService, StackService>();
  const anonymousOf = (name: string): readonly Mount[] =>
    services
      .flatMap((other) => (other.spec?.name === name ? (complete(other).spec?.task?.container?.mounts ?? []) : []))
      .filter(({ source }) => isKeptAnonymous({ name: source, stack }));
  const complete = (service: StackService): StackService => {
    const known = done.get(service);
    if (known !== undefined) return known;
    const spec = normalizeServiceSpec(service.spec);
    const { mounts } = spec.task.container;
    const inherited = new Map<string, Mount>();
    for (const { from, readOnly } of volumesFrom.filter(({ to }) => to === spec.name))
      for (const mount of anonymousOf(from))
        inherited.set(cleanPath(mount.target), { ...mount, readOnly: readOnly || mount.readOnly, volumeNoCopy: true });
    for (const { target } of mounts) inherited.delete(cleanPath(target));
    const all = { ...service, spec: withMounts(spec, [...mounts, ...inherited.values()]) };
    const isShared = volumesFrom.some(({ from }) => from === spec.name);
    const named = withKeptVolumes(all, { ...request, isShared }, onProgress);
    done.set(service, named);
    return named;
  };
  return services.map(complete);
}
