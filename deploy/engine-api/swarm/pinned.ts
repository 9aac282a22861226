// Pins the image of a service for clients that never ask what a name stands for, where it was loaded, built or tagged on this node: other
// nodes can have it by its digest alone. A registry's names stay as they are, as with Docker. It also finds the volumes that the
// image declares.

import { withDeadline } from "../../../proto/base/abort.ts";
import type { ImageVolumes } from "../../../proto/gen/specs.ts";
import type { WholeServiceSpec } from "../../../proto/model/objects.ts";
import { registryOfImage } from "../../../proto/model/image-reference.ts";
import { imageDigestOf } from "../../../proto/model/service-image.ts";
import { VOLUMES_LOOKUP_MS, lookUpImageVolumes } from "../../../proto/rpc/image-volumes.ts";
import type { ApiRequest } from "../http/request.ts";
import { loginFor } from "../images/asked.ts";
import type { Backend } from "../route.ts";

export async function withOwnImagePinned(
  spec: WholeServiceSpec,
  request: ApiRequest,
  { local, machine }: Backend,
): Promise<WholeServiceSpec> {
  const { container, placement } = spec.task;
  // Docker's command does ask, unless it is told not to.
  if (container.imageDigest !== "" || isDockerCommand(request)) return spec;
  if (registryOfImage(container.image) === undefined) return spec;
  if ((await machine.images.find(container.image))?.from !== "here") return spec;
  const { digest, platforms } = await local.resolveImage({ reference: container.image, login: undefined }, request);
  const pinned = {
    container: { ...container, imageDigest: digest },
    placement: { ...placement, imagePlatforms: platforms },
  };
  return { ...spec, task: { ...spec.task, ...pinned } };
}

/** `isChanged`: the image or the mounts are new, which is worth a question to the registry. */
export function imageVolumesOf(
  { task: { container } }: WholeServiceSpec,
  {
    backend,
    isChanged,
    request,
  }: { readonly backend: Backend; readonly isChanged: boolean; readonly request: ApiRequest },
): Promise<ImageVolumes | undefined> {
  const domain = registryOfImage(container.image);
  // Docker's command sends no digest when it was told not to ask the registry, or got no answer.
  const mayAsk = isChanged && (imageDigestOf(container) !== undefined || !isDockerCommand(request));
  const registry = mayAsk && domain !== undefined ? { login: loginFor(domain, request) } : undefined;
  const patience = { clock: backend.clock, ms: VOLUMES_LOOKUP_MS, what: "the image's volumes", parent: request.signal };
  // A registry that is slow costs only the warning.
  return withDeadline(patience, (signal) =>
    lookUpImageVolumes(backend.local, { container, registry }, { caller: request.caller, signal }),
  ).catch(() => undefined);
}

function isDockerCommand(request: ApiRequest): boolean {
  return request.header("User-Agent").startsWith("Docker-Client/");
}
