// Puts promoted images into a stack: those of another stack, or those that an earlier promotion gave its services.

import { preconditionError } from "../../../../proto/base/errors.ts";
import { asWarning } from "../../../../proto/base/warning.ts";
import type { StackSpec } from "../../../../proto/gen/stacks.ts";
import { type NormalizedServiceSpec as Spec, normalizeServiceSpec } from "../../../../proto/model/objects.ts";
import {
  promotionOf,
  shortNameOf,
  stackImageOf,
  withPromotedImage,
} from "../../../../proto/model/service/promotion.ts";
import type { ServiceBuild } from "../../../docker/compose/stack/builds.ts";
import { type OnProgress, reportWarnings } from "../../operation.ts";
import { type SourceImages, matchImages } from "./match.ts";

export interface PromotionOptions {
  /** @internal The images to deploy. `promoteStack` sets it. */
  readonly imagesFrom?: SourceImages | undefined;
  /** With `up`, also builds the images that were promoted from another stack, which otherwise stay. */
  readonly rebuild?: boolean | undefined;
  /** With `up`, "always" follows tags that have moved in their registries. The default is each `pull_policy`. */
  readonly pull?: "always" | "missing" | undefined;
}

interface Stack {
  readonly spec: StackSpec;
  readonly builds: readonly ServiceBuild[];
  readonly deployed: readonly Spec[];
}

export interface PromotedStack extends Omit<Stack, "deployed"> {
  /** The names of the services whose images are final. */
  readonly pinned: ReadonlySet<string>;
  readonly doubts: readonly string[];
}

/** Leaves no builds. Throws FailedPrecondition if a service would have no image. */
export function withImagesFrom(stack: Stack, source: SourceImages, onProgress: OnProgress): PromotedStack {
  const { builds, deployed, spec } = stack;
  const targetOf = (service: Spec) => {
    const before = deployed.find(({ name }) => name === service.name);
    const declared = promotionOf(service)?.declared ?? service.task.container.image;
    const job = builds.find(({ image }) => image === declared)?.job;
    const recipe = job && JSON.stringify({ ...job, tags: [] });
    const running = before && stackImageOf(before, spec.name);
    return { service: shortNameOf(service, spec.name), declared, recipe, running, before };
  };
  const { doubts, images, warnings } = matchImages(source, spec.name, specsOf(spec).map(targetOf));
  reportWarnings(onProgress, warnings);
  const promoted = withSpecs(spec, (each) => {
    const { before, declared, recipe, running, service } = targetOf(each);
    const image = images.get(service);
    if (image !== undefined) return withPromotedImage(each, image, { from: source.stack, declared });
    if (before === undefined || running === undefined || each.task.container.image.includes("@")) return each;
    const earlier = promotionOf(before);
    if (recipe === undefined && (earlier?.declared ?? running.image) !== declared)
      throw preconditionError(
        `stack ${source.stack} has no service ${service}, and stack ${spec.name} runs ${running.image} instead of ${declared}: name that image with a digest, or deploy it once without --from`,
      );
    return earlier === undefined
      ? withImageOf(each, before)
      : withPromotedImage(each, running, { ...earlier, declared });
  });
  return { spec: promoted, builds: [], doubts, pinned: new Set(specsOf(spec).map(({ name }) => name)) };
}

/** A promoted image stays until the files name another, or the user asks for a build or a pull. */
export function withEarlierPromotions(stack: Stack, options: PromotionOptions, onProgress: OnProgress): PromotedStack {
  const { builds, deployed, spec } = stack;
  const pinned = new Set<string>();
  const sources = new Set<string>();
  const kept = withSpecs(spec, (each) => {
    const { image } = each.task.container;
    const isBuilt = builds.some((build) => build.image === image);
    if (isBuilt ? options.rebuild === true : options.pull === "always") return each;
    // A new service gets the version that the others run.
    const alike = deployed.filter((other) => promotionOf(other)?.declared === image);
    const isNew = !deployed.some(({ name }) => name === each.name);
    const before = alike.find(({ name }) => isNew || name === each.name);
    const promotion = before && promotionOf(before);
    if (before === undefined || promotion === undefined) return each;
    pinned.add(each.name);
    sources.add(promotion.from);
    return withPromotedImage(each, stackImageOf(before, spec.name), promotion);
  });
  if (pinned.size === 0) return { spec, builds, pinned, doubts: [] };
  const text = `stack ${spec.name} keeps the images that were promoted from ${[...sources].join(", ")}: use --from, --build or --pull always to replace them`;
  reportWarnings(onProgress, [asWarning("promoted-images-kept", text)]);
  const wanted = specsOf(kept).flatMap(({ name, task }) => (pinned.has(name) ? [] : task.container.image));
  // A build may start from an earlier one.
  const last = builds.findLastIndex(({ image }) => wanted.includes(image));
  return { spec: kept, builds: builds.slice(0, last + 1), pinned, doubts: [] };
}

function withImageOf(spec: Spec, { task }: Spec): Spec {
  const { image, imageDigest, localImage, pinsLater } = task.container;
  const container = { ...spec.task.container, image, imageDigest, localImage, pinsLater };
  const placement = { ...spec.task.placement, imagePlatforms: task.placement.imagePlatforms };
  return { ...spec, task: { ...spec.task, container, placement } };
}

function specsOf({ services }: StackSpec): readonly Spec[] {
  return services.map(({ spec }) => normalizeServiceSpec(spec));
}

function withSpecs(stack: StackSpec, change: (spec: Spec) => Spec): StackSpec {
  return {
    ...stack,
    services: stack.services.map((each) => ({ ...each, spec: change(normalizeServiceSpec(each.spec)) })),
  };
}
