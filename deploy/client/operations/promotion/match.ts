// Decides which of another stack's images each service gets in a promotion. Pure.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { type WarningText, asWarning } from "../../../../proto/base/warning.ts";
import type { StackImage, StackImagesResponse } from "../../../../proto/gen/promotion.ts";
import { repositoryOfImage } from "../../../../proto/model/image/reference.ts";
import { imageDigestOf } from "../../../../proto/model/image/service-image.ts";

export type SourceImages = StackImagesResponse & { readonly stack: string };

export interface Target {
  /** Without the stack's prefix. */
  readonly service: string;
  /** The image that its files name. */
  readonly declared: string;
  /** Set if its files build that image. Services with the same value build the same image. */
  readonly recipe?: string | undefined;
  readonly running: StackImage | undefined;
}

export interface Matches {
  /** By service. A service that the source lacks has no entry. */
  readonly images: ReadonlyMap<string, StackImage>;
  readonly warnings: readonly WarningText[];
  /** What may be a mistake, so that the user is asked. */
  readonly doubts: readonly string[];
}

/** Throws FailedPrecondition unless every service ends up with an image that needs no build and no lookup. */
export function matchImages(source: SourceImages, stack: string, targets: readonly Target[]): Matches {
  const from = source.stack;
  const images = new Map<string, StackImage>();
  const warnings: WarningText[] = [];
  const doubts: string[] = [];
  for (const target of targets) {
    const { declared, running, service } = target;
    const image = imageFor(target, source, targets);
    if (image !== undefined) images.set(service, image);
    if (image?.digest === "")
      throw preconditionError(
        `service ${image.service} of stack ${from} has no digest for ${image.image}, so its nodes may run different images: deploy that stack again`,
      );
    if (image !== undefined) {
      if (isOtherProgram(target, image))
        doubts.push(`service ${service} changes from ${declared} to ${image.image}, which stack ${from} runs`);
      continue;
    }
    const lacks = `stack ${from} has no service ${service}`;
    if (running === undefined && imageDigestOf({ image: declared }) === undefined)
      throw preconditionError(
        `${lacks}, and stack ${stack} does not run it yet, so it has no image: add it to ${from}, name its image with a digest, or deploy it once without --from`,
      );
    // An image of the project's own would stay behind the others.
    if (isBuilt(target)) doubts.push(`${lacks}, so it keeps its earlier build`);
    else warnings.push(asWarning("not-promoted", `${lacks}, so it keeps ${running?.image ?? declared}`));
  }
  if (images.size === 0)
    throw preconditionError(`stacks ${from} and ${stack} have no service in common, so there is nothing to promote`);
  const extra = source.images.filter(({ service }) => !targets.some((each) => each.service === service));
  for (const { service } of extra)
    warnings.push(asWarning("not-promoted", `service ${service} of stack ${from} is not added to stack ${stack}`));
  return { images, warnings, doubts };
}

/** The image of the service with the same name, or else that of the services with which it shares its image. */
function imageFor(target: Target, source: SourceImages, targets: readonly Target[]): StackImage | undefined {
  const named = ({ service }: Target): readonly StackImage[] =>
    source.images.filter((each) => each.service === service);
  const { declared, recipe, running } = target;
  const through = (shares: (other: Target) => boolean): readonly StackImage[] => targets.filter(shares).flatMap(named);
  const [image, ...others] =
    [
      named(target),
      through((other) => other.declared === declared || (recipe !== undefined && other.recipe === recipe)),
      source.images.filter((each) => each.image === declared),
      // Without the files, only the digest shows that two services were built alike.
      through(
        (other) => recipe === undefined && running?.local !== undefined && other.running?.digest === running.digest,
      ),
    ].find((candidates) => candidates.length > 0) ?? [];
  const rival = others.find(({ digest }) => digest !== image?.digest);
  if (rival === undefined) return image;
  throw preconditionError(
    `service ${target.service} shares its image with ${image?.service} and ${rival.service}, which differ in stack ${source.stack}: add it to that stack`,
  );
}

function isBuilt({ recipe, running }: Target): boolean {
  return recipe !== undefined || running?.local !== undefined;
}

/** Staging may have a stand-in, such as a mail catcher, under the name of the real service. */
function isOtherProgram(target: Target, { image, local }: StackImage): boolean {
  if (local !== undefined && isBuilt(target)) return false;
  const known = [target.declared, target.running?.image ?? target.declared].map(repositoryOfImage);
  return !known.includes(repositoryOfImage(image));
}
