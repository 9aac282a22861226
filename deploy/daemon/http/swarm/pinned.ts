// Pins the image of a service created or updated through the Docker API. Clients send either a digest from
// /distribution or a bare name, and the daemon's lookup interprets both. Also finds the volumes that the image
// declares.

import { withDeadline } from "../../../../proto/base/abort.ts";
import type { WarningText } from "../../../../proto/base/warning.ts";
import type { PinnedImage, ResolveImageResponse } from "../../../../proto/gen/local.ts";
import type { ImageVolumes } from "../../../../proto/gen/specs.ts";
import { withPinnedMounts } from "../../../../proto/model/image/mounted-images.ts";
import { registryOfImage, tagOfImage } from "../../../../proto/model/image/reference.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import {
  imageDigestOf,
  isSameTag,
  localImageWarning,
  pinnedImageOf,
  withPinnedImage,
} from "../../../../proto/model/image/service-image.ts";
import { VOLUMES_LOOKUP_MS, lookUpImageVolumes } from "../../../../proto/rpc/image-volumes.ts";
import type { ApiRequest } from "../server/request.ts";
import { requestCredentials } from "../images/request.ts";
import type { Backend } from "../route.ts";
import { lookupOf } from "../images/restricted.ts";

interface Call {
  readonly request: ApiRequest;
  readonly backend: Backend;
  /** Absent for a new service. */
  readonly before?: NormalizedService;
}

export async function withImagePinned(
  spec: NormalizedServiceSpec,
  call: Call,
): Promise<{ readonly spec: NormalizedServiceSpec; readonly warnings: readonly WarningText[] }> {
  const current = call.before && pinnedImageOf(call.before);
  const { container } = spec.task;
  const found = await lookUp(spec, current, call);
  // A different spelling of the same name must not replace tasks.
  const isSame = current !== undefined && found?.digest === current.digest && isSameTag(current.image, container.image);
  const named = isSame ? { ...spec, task: { ...spec.task, container: { ...container, image: current.image } } } : spec;
  const pinned =
    found === undefined || (found.digest === "" && found.pinsLater !== true) ? spec : withPinnedImage(named, found);
  const { image, imageDigest: digest = "", localImage } = pinned.task.container;
  const leaves = localImage === undefined || digest === "" ? localImageWarning(current, { image, digest }) : "";
  // The Docker CLI has already warned that the image has no digest.
  const isReported = found?.failure !== undefined && found.digest === "" && isDockerCli(call.request);
  const warning = (isReported ? "" : found?.warning) || leaves;
  return {
    spec: await withLocalMounts(pinned, call),
    warnings: warning === "" ? [] : [warning],
  };
}

/** Pins newly mounted images that are local, because other nodes fetch them by digest. Nodes resolve the others. */
function withLocalMounts(
  spec: NormalizedServiceSpec,
  { backend, before, request }: Call,
): Promise<NormalizedServiceSpec> {
  return withPinnedMounts(spec, {
    before,
    lookUp: async (query) => {
      if (query.current !== undefined) return undefined;
      const found = await lookupOf(query.reference, { backend, request }).resolve(
        { ...query, login: undefined, isOffline: true },
        request.signal,
      );
      return found.local === undefined ? undefined : found;
    },
  });
}

/** Returns undefined to keep the image as the client sent it. */
async function lookUp(
  spec: NormalizedServiceSpec,
  current: PinnedImage | undefined,
  { backend, before, request }: Call,
): Promise<ResolveImageResponse | undefined> {
  const { image, imageDigest: digest = "" } = spec.task.container;
  const lookup = lookupOf(image, { backend, request });
  const domain = registryOfImage(image);
  if (domain === undefined) return undefined;
  const query = { reference: image, login: requestCredentials(domain, request), current };
  // Scaling a service must not replace tasks.
  if (image === current?.image && digest === current.digest) {
    const isForced = spec.task.forceUpdate !== before?.spec.task.forceUpdate && tagOfImage(image) !== undefined;
    return isForced ? lookup.resolve({ ...query, onlyIfRebuilt: true }, request.signal) : undefined;
  }
  if (tagOfImage(image) === undefined) return undefined;
  if (digest !== "") {
    const local = await lookup.localImageOf(image, digest, request.signal);
    return { digest, platforms: spec.task.placement.imagePlatforms, warning: "", local };
  }
  // The Docker CLI sends a bare name if its own lookup failed or was disabled.
  if (isDockerCli(request)) {
    const found = await lookup.resolve({ ...query, isOffline: true }, request.signal);
    return found.failure === undefined ? undefined : found;
  }
  // Other clients may never look up a digest. A registry image then stays unpinned, as with Docker, unless that would
  // drop a digest that the nodes cannot replace from the registry. Local images are pinned, because other nodes fetch
  // them by digest.
  const givesUpDigest = current !== undefined && current.digest !== "" && isSameTag(current.image, image);
  const found = await lookup.resolve({ ...query, isOffline: !givesUpDigest }, request.signal);
  return found.local === undefined && found.failure === undefined ? undefined : found;
}

/** `isChanged` means that the image or the mounts have changed, which justifies a registry request. */
export function imageVolumesOf(
  { task: { container } }: NormalizedServiceSpec,
  {
    backend,
    isChanged,
    request,
  }: { readonly backend: Backend; readonly isChanged: boolean; readonly request: ApiRequest },
): Promise<ImageVolumes | undefined> {
  const domain = registryOfImage(container.image);
  // The Docker CLI sends no digest if its registry lookup was disabled or failed.
  const mayQuery = isChanged && (imageDigestOf(container) !== undefined || !isDockerCli(request));
  const registry = mayQuery && domain !== undefined ? { login: requestCredentials(domain, request) } : undefined;
  const deadline = {
    clock: backend.clock,
    ms: VOLUMES_LOOKUP_MS,
    what: "looking up the image's volumes",
    parent: request.signal,
  };
  // If the registry is slow, only the warning is lost.
  return withDeadline(deadline, (signal) =>
    lookUpImageVolumes(backend.local, { container, registry }, { caller: request.caller, signal }),
  ).catch(() => undefined);
}

export function isDockerCli(request: ApiRequest): boolean {
  return request.header("User-Agent").startsWith("Docker-Client/");
}
