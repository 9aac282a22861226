// Decides which image digest an incoming spec gets. A digest is valid only for its image name, but clients unaware of
// digests either drop it from an unchanged name or send it back with a different name.

import { preconditionError } from "../../../proto/base/errors.ts";
import type { NormalizedServiceSpec } from "../../../proto/model/objects.ts";
import { imageDigestOf, imageWithDigest } from "../../../proto/model/image/service-image.ts";
import { type ServiceImage, imagesOf, mountedImageOf } from "../../../proto/model/image/mounted-images.ts";

export interface RollbackDeps {
  /** Returns the reason if it is certain that no node can get the image. */
  readonly whyImageIsLost?: (image: ServiceImage) => string | undefined;
}

interface Earlier {
  readonly before: NormalizedServiceSpec | undefined;
  readonly isResolved: boolean;
}

/**
 * Keeps the digest of `before` for an unchanged image and drops a stale one. `isResolved` means that the client looked
 * the digest up for this name.
 */
export function withEffectiveDigest(requested: NormalizedServiceSpec, earlier: Earlier): NormalizedServiceSpec {
  const spec = withDigestAfter(requested, earlier);
  const { image, imageDigest, pinsLater: given } = requested.task.container;
  const had = earlier.before?.task.container;
  const isKept = imageDigest === undefined && had?.image === image && had.pinsLater === true;
  // `pinsLater` is not added to an unchanged image that never had a digest. That alone would count as a change of the
  // spec, and so run a finished job again.
  const isGiven =
    given === true && (had?.image !== image || had.pinsLater === true || imageDigestOf(had) !== undefined);
  const pinsLater = ((isGiven || isKept) && imageDigestOf(spec.task.container) === undefined) || undefined;
  return pinsLater === given
    ? spec
    : { ...spec, task: { ...spec.task, container: { ...spec.task.container, pinsLater } } };
}

function withDigestAfter(requested: NormalizedServiceSpec, { before, isResolved }: Earlier): NormalizedServiceSpec {
  const { image, imageDigest } = requested.task.container;
  const isSame = before !== undefined && before.task.container.image === image;
  if (imageDigest === undefined) return withDigest(requested, isSame ? before : undefined);
  // Pushing the image, or deploying from another manager, must not replace tasks that run the same digest.
  if (isSame && imageDigest === before.task.container.imageDigest) {
    const container = { ...requested.task.container, localImage: before.task.container.localImage };
    return { ...requested, task: { ...requested.task, container } };
  }
  const isStale = !isSame && !isResolved && before?.task.container.imageDigest === imageDigest;
  return imageDigest === "" || isStale ? withDigest(requested, undefined) : requested;
}

/** Throws FailedPrecondition if the rollback would start tasks that cannot get their image. */
export function checkRollbackImage(
  { whyImageIsLost }: RollbackDeps,
  { from, to }: { readonly from: NormalizedServiceSpec | undefined; readonly to: NormalizedServiceSpec },
): void {
  const { container } = to.task;
  const mounted = new Set(from && imagesOf(from.task.container).map(imageDigestOf));
  for (const image of container.mounts.map(mountedImageOf)) {
    const lost = image.files && !mounted.has(image.imageDigest) ? whyImageIsLost?.(image) : undefined;
    if (lost !== undefined)
      throw preconditionError(
        `service ${to.name} cannot roll back to that version of ${image.files?.path}: ${lost}. Restore it locally and run "tsswarm up"`,
      );
  }
  if (from !== undefined && imageDigestOf(container) === imageDigestOf(from.task.container)) return;
  const reason = whyImageIsLost?.(container);
  if (reason === undefined) return;
  throw preconditionError(
    `service ${to.name} cannot roll back to image ${imageWithDigest(container)}: it was not pushed to a registry and ${reason}. Load or pull that image on a running node, or choose another with "tsswarm service update --image"`,
  );
}

function withDigest(spec: NormalizedServiceSpec, of: NormalizedServiceSpec | undefined): NormalizedServiceSpec {
  const { task } = spec;
  const { imageDigest, localImage } = of?.task.container ?? {};
  const imagePlatforms = imageDigest === undefined ? [] : (of?.task.placement.imagePlatforms ?? []);
  return {
    ...spec,
    task: {
      ...task,
      container: { ...task.container, imageDigest, localImage },
      placement: { ...task.placement, imagePlatforms },
    },
  };
}
