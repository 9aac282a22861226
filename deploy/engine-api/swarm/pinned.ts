// Pins the image of a service for clients that never ask what a name stands for, where it was loaded, built or tagged on this node: other
// nodes can have it by its digest alone. A registry's names stay as they are, as with Docker.

import type { WholeServiceSpec } from "../../../proto/model/objects.ts";
import { registryOfImage } from "../../../proto/model/image-reference.ts";
import type { ApiRequest } from "../http/request.ts";
import type { Backend } from "../route.ts";

export async function withOwnImagePinned(
  spec: WholeServiceSpec,
  request: ApiRequest,
  { local, machine }: Backend,
): Promise<WholeServiceSpec> {
  const { container, placement } = spec.task;
  // Docker's command does ask, unless it is told not to.
  if (container.imageDigest !== "" || request.header("User-Agent").startsWith("Docker-Client/")) return spec;
  if (registryOfImage(container.image) === undefined) return spec;
  if ((await machine.images.find(container.image))?.from !== "here") return spec;
  const { digest, platforms } = await local.resolveImage({ reference: container.image, login: undefined }, request);
  const pinned = {
    container: { ...container, imageDigest: digest },
    placement: { ...placement, imagePlatforms: platforms },
  };
  return { ...spec, task: { ...spec.task, ...pinned } };
}
