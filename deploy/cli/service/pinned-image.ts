// What the image of a service stands for when the service is told to use it: the daemon of this machine says its digest, which all tasks
// then run, and the platforms that it is for. The service is made without an answer too.

import { SwarmError, isSwarmError } from "../../../proto/base/errors.ts";
import type { ImageVolumes, ServiceSpec } from "../../../proto/gen/specs.ts";
import { parseImageReference } from "../../../proto/model/image-reference.ts";
import { type WholeServiceSpec, wholeServiceSpec } from "../../../proto/model/objects.ts";
import { VOLUMES_LOOKUP_MS, type VolumesLookup, lookUpImageVolumes } from "../../../proto/rpc/image-volumes.ts";
import { type Context, warn } from "../context.ts";
import { storedLogin } from "../registry/stored-login.ts";
import type { Given } from "./flags.ts";

/** What is said of an image beside its name. An empty digest: the name decides on each node. */
export interface Pinned {
  readonly imageDigest: string;
  readonly imagePlatforms: WholeServiceSpec["task"]["placement"]["imagePlatforms"];
  /** What its registry said; absent for an image that is on this node. */
  readonly volumes?: ImageVolumes | undefined;
}

const UNPINNED: Pinned = { imageDigest: "", imagePlatforms: [] };

/** Warns where nobody can say, as docker does. Throws InvalidArgument for what is no name of an image. */
export async function pinnedImage(context: Context, image: string, given: Given): Promise<Pinned> {
  if (given["resolveImage"] === false || image === "") return UNPINNED;
  const { domain } = parseImageReference(image);
  const [local, login] = await Promise.all([context.local(), storedLogin(context, domain)]);
  try {
    const { digest, platforms, volumes, warning } = await local.resolveImage(
      { reference: image, login, withVolumes: true },
      { signal: context.signal },
    );
    if (warning !== "") warn(context, warning);
    return digest === "" ? UNPINNED : { imageDigest: digest, imagePlatforms: platforms, volumes };
  } catch (error) {
    // An older daemon knows no digests.
    if (isSwarmError(error, "FailedPrecondition")) return UNPINNED;
    throw error;
  }
}

/** The VOLUME paths of the spec's image, from the answer that pinned it or from the images on this node. */
export async function imageVolumesOf(
  context: Context,
  spec: ServiceSpec | undefined,
  pinned?: Pinned,
): Promise<ImageVolumes | undefined> {
  return pinned?.volumes ?? askForVolumes(context, { container: spec?.task?.container });
}

export async function askForVolumes(context: Context, lookup: VolumesLookup): Promise<ImageVolumes | undefined> {
  return lookUpImageVolumes(await context.local(), lookup, { signal: context.signal, timeoutMs: VOLUMES_LOOKUP_MS });
}

/** Without `pinned`, the spec as it is. */
export function withPinned(spec: ServiceSpec, pinned: Pinned | undefined): ServiceSpec {
  if (pinned === undefined) return spec;
  const { imageDigest, imagePlatforms } = pinned;
  const whole = wholeServiceSpec(spec);
  const { container, placement } = whole.task;
  const task = {
    ...whole.task,
    container: { ...container, imageDigest },
    placement: { ...placement, imagePlatforms },
  };
  return { ...whole, task };
}

/** `update --no-resolve-image` alone says nothing. */
export async function newlyPinned(context: Context, given: Given): Promise<Pinned | undefined> {
  const { image } = given;
  if (typeof image !== "string") return undefined;
  if (image === "") throw new SwarmError("InvalidArgument", "--image must not be empty");
  return pinnedImage(context, image, given);
}
