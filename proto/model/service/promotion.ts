// How a service's spec takes an image from another stack, and records that it did.

import type { StackImage } from "../../gen/promotion.ts";
import { imageDigestOf, withPinnedImage } from "../image/service-image.ts";
import type { NormalizedServiceSpec as Spec } from "../objects.ts";

/** "STACK NAME DIGEST". As a part of the spec, it follows rollbacks. */
const PROMOTED_LABEL = "tsswarm.promoted";

export interface Promotion {
  /** The stack that the image came from. */
  readonly from: string;
  /** The image that the service's own files name. */
  readonly declared: string;
}

export function shortNameOf({ name }: Pick<Spec, "name">, stack: string): string {
  return name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name;
}

export function stackImageOf(spec: Spec, stack: string): StackImage {
  const { container, placement } = spec.task;
  const { image, localImage: local } = container;
  const digest = imageDigestOf(container) ?? "";
  return { service: shortNameOf(spec, stack), image, digest, local, platforms: placement.imagePlatforms };
}

export function withPromotedImage(spec: Spec, image: StackImage, { declared, from }: Promotion): Spec {
  const labels = { ...spec.labels, [PROMOTED_LABEL]: `${from} ${declared} ${image.digest}` };
  const task = { ...spec.task, container: { ...spec.task.container, image: image.image } };
  return withPinnedImage({ ...spec, labels, task }, image);
}

/** Undefined unless the service's image was promoted, and has not been changed since. */
export function promotionOf({ labels, task }: Spec): Promotion | undefined {
  const [from = "", declared = "", digest] = labels[PROMOTED_LABEL]?.split(" ") ?? [];
  return digest !== undefined && digest === imageDigestOf(task.container) ? { from, declared } : undefined;
}
