// A service's image consists of the name that the user gave and the digest that it resolved to. These helpers combine
// and display the two as Docker does.

import { type WarningText, asWarning } from "../../base/warning.ts";
import type { PinnedImage, ResolveImageResponse } from "../../gen/local.ts";
import type { ContainerSpec, ServiceSpec } from "../../gen/specs.ts";
import { tagOfImage } from "./reference.ts";
import { type NormalizedService, type NormalizedServiceSpec, normalizeServiceSpec } from "../objects.ts";

type ServiceImage = Pick<ContainerSpec, "image" | "imageDigest">;

/** The digest that every task runs, "sha256:<hex>". If undefined, each node resolves the name itself. */
export function imageDigestOf({ image, imageDigest = "" }: ServiceImage): string | undefined {
  const named = image.slice(nameLength(image) + 1);
  return named === "" ? imageDigest || undefined : named;
}

/** The name with its digest: "web:1@sha256:...". */
export function imageWithDigest(spec: ServiceImage): string {
  const digest = imageDigestOf(spec);
  return digest === undefined || spec.image.includes("@") ? tagged(spec.image) : `${tagged(spec.image)}@${digest}`;
}

/** The short form for tables: "web:1". The digest is shown only if there is no tag. */
export function shortImageName({ image }: ServiceImage): string {
  const name = image.slice(0, nameLength(image));
  return hasTag(name) ? name : tagged(image);
}

/** "web" and "docker.io/library/web:latest" are the same tag. IDs and digest references are not tags. */
export function isSameTag(a: string, b: string): boolean {
  return tagOfImage(a) !== undefined && tagOfImage(a) === tagOfImage(b);
}

export function pinnedImageOf({ id, spec: { task } }: Pick<NormalizedService, "id" | "spec">): PinnedImage {
  const { container, placement } = task;
  const digest = imageDigestOf(container) ?? "";
  const { image, localImage: local, pinsLater } = container;
  return { image, digest, platforms: placement.imagePlatforms, local, serviceId: id, ...(pinsLater && { pinsLater }) };
}

/** Applies the result of resolving the image to the spec. */
export function withPinnedImage(
  spec: ServiceSpec,
  { digest, local, pinsLater, platforms }: Pick<ResolveImageResponse, "digest" | "platforms" | "local" | "pinsLater">,
): NormalizedServiceSpec {
  const normalized = normalizeServiceSpec(spec);
  const { container, placement } = normalized.task;
  const task = {
    ...normalized.task,
    container: { ...container, imageDigest: digest, localImage: local, pinsLater },
    placement: { ...placement, imagePlatforms: digest === "" ? [] : platforms },
  };
  return { ...normalized, task };
}

/**
 * The warning for a service whose image name no longer resolves to a local image, or "" for any other change. `next`
 * must not be a local image.
 */
export function localImageWarning(
  current: PinnedImage | undefined,
  next: Pick<PinnedImage, "image" | "digest">,
): WarningText | "" {
  if (current?.local === undefined || next.digest === current.digest || !isSameTag(current.image, next.image))
    return "";
  const source = next.digest === "" ? "whatever each node finds under that name" : next.digest;
  return asWarning(
    "image-source",
    `image ${next.image} now comes from its registry: the service moves from the local image of ${current.local.node} to ${source}.`,
  );
}

/** Adds the default tag, unless the name could be an ID prefix. */
function tagged(image: string): string {
  return image.includes("@") || hasTag(image) || /^[0-9a-f]*$/.test(image) ? image : `${image}:latest`;
}

function hasTag(name: string): boolean {
  return name.includes(":", name.lastIndexOf("/") + 1);
}

function nameLength(image: string): number {
  const at = image.indexOf("@");
  return at < 0 ? image.length : at;
}
