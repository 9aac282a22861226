// Asks the local daemon to resolve an image name to a digest (see agent/image/lookup/lookup.ts), and prints its warnings.

import { SwarmError, isSwarmError } from "../../../../proto/base/errors.ts";
import type { ResolveImageRequest, ResolveImageResponse } from "../../../../proto/gen/local.ts";
import type { ImageVolumes, ServiceSpec } from "../../../../proto/gen/specs.ts";
import { parseImageReference, tagOfImage } from "../../../../proto/model/image/reference.ts";
import type { NormalizedService } from "../../../../proto/model/objects.ts";
import { pinnedImageOf } from "../../../../proto/model/image/service-image.ts";
import { VOLUMES_LOOKUP_MS, type VolumesLookup, lookUpImageVolumes } from "../../../../proto/rpc/image-volumes.ts";
import { type Context, warn } from "../../../cli/context.ts";
import { storedCredentials } from "../../../cli/registry/stored-credentials.ts";
import type { FlagValues } from "../../../cli/service/flags/types.ts";

/** An empty digest means that each node resolves the name itself. */
export type Pinned = Omit<ResolveImageResponse, "warning">;

const UNPINNED: Pinned = { digest: "", platforms: [] };

/** Sets exit status 1, without aborting the command, if the lookup failed and the service keeps its current digest. */
export async function lookUpImage(context: Context, request: ResolveImageRequest): Promise<Pinned> {
  const local = await context.local();
  try {
    const found = await local.resolveImage({ ...request, withVolumes: true }, { signal: context.signal });
    if (found.warning !== "") warn(context, found.warning);
    if (found.kept === true) context.exit(1);
    return found;
  } catch (error) {
    // Older daemons cannot resolve digests.
    if (isSwarmError(error, "FailedPrecondition") && error.message.includes("does not know this call")) return UNPINNED;
    throw error;
  }
}

/** `service` is the service being updated, if any. Throws InvalidArgument for an invalid name. */
export async function pinnedImage(
  context: Context,
  {
    image,
    given,
    service,
  }: { readonly image: string; readonly given: FlagValues; readonly service?: NormalizedService },
): Promise<Pinned> {
  if (given["resolveImage"] === false || image === "") return UNPINNED;
  const login = await storedCredentials(context, parseImageReference(image).domain);
  return lookUpImage(context, { reference: image, login, current: service && pinnedImageOf(service) });
}

/** The image that an update pins the service to, or undefined if it keeps its current image. */
export async function newlyPinned(
  context: Context,
  service: NormalizedService,
  given: FlagValues,
): Promise<Pinned | undefined> {
  const { image } = given;
  if (image === "") throw new SwarmError("InvalidArgument", "--image must not be empty");
  if (typeof image === "string") return pinnedImage(context, { image, given, service });
  const current = pinnedImageOf(service);
  const mayBeRebuilt = current.digest !== "" && tagOfImage(current.image) !== undefined;
  if (given["force"] !== true || given["resolveImage"] === false || !mayBeRebuilt) return undefined;
  const found = await lookUpImage(context, {
    reference: current.image,
    login: undefined,
    current,
    onlyIfRebuilt: true,
  });
  // An older daemon ignores `onlyIfRebuilt` and returns the registry's digest.
  return found.local === undefined ? undefined : found;
}

/** The VOLUME paths of the spec's image, from the lookup that pinned it or from the images on this node. */
export async function imageVolumesOf(
  context: Context,
  spec: ServiceSpec | undefined,
  pinned?: Pinned,
): Promise<ImageVolumes | undefined> {
  return pinned?.volumes ?? requestImageVolumes(context, { container: spec?.task?.container });
}

export async function requestImageVolumes(context: Context, lookup: VolumesLookup): Promise<ImageVolumes | undefined> {
  return lookUpImageVolumes(await context.local(), lookup, { signal: context.signal, timeoutMs: VOLUMES_LOOKUP_MS });
}
