// The images of a stack before it is sent: their digests, as --resolve-image says.

import type { ImageVolumes } from "../../../proto/gen/specs.ts";
import type { StackService, StackSpec } from "../../../proto/gen/stacks.ts";
import type { Context } from "../context.ts";
import { type Pinned, imageVolumesOf, pinnedImage, withPinned } from "../service/pinned-image.ts";
import { servicesOf } from "./lists.ts";

const LOOKUPS_AT_ONCE = 8;

/** A service whose image is not looked up, or not found, keeps the digest that it has for that name: a registry that is down restarts nothing. */
export async function withDigests(
  context: Context,
  stack: StackSpec,
  mode: string,
  built: ReadonlyMap<string, Pinned> = new Map(),
): Promise<StackSpec> {
  const deployed = mode === "changed" ? await servicesOf(context, stack.name) : [];
  const before = new Map(deployed.map(({ service }) => [service?.spec?.name, imageOf({ spec: service?.spec })]));
  const isAsked = (service: StackService): boolean =>
    mode !== "never" && !built.has(imageOf(service)) && before.get(service.spec?.name) !== imageOf(service);
  const images = new Set(stack.services.filter(isAsked).map(imageOf)).values();
  const found = new Map<string, Pinned>();
  const lookUp = async (): Promise<void> => {
    for (const image of images) found.set(image, await pinnedImage(context, image, {}));
  };
  await Promise.all(Array.from({ length: LOOKUPS_AT_ONCE }, lookUp));
  const services: StackService[] = [];
  const volumes = new Map<string, ImageVolumes | undefined>();
  for (const service of stack.services) {
    const image = imageOf(service);
    const pinned = isAsked(service) ? found.get(image) : built.get(image);
    const spec = service.spec && withPinned(service.spec, pinned?.imageDigest === "" ? undefined : pinned);
    if (!volumes.has(image)) volumes.set(image, await imageVolumesOf(context, spec, found.get(image)));
    services.push({ ...service, spec, imageVolumes: volumes.get(image) });
  }
  return { ...stack, services };
}

function imageOf({ spec }: Pick<StackService, "spec">): string {
  return spec?.task?.container?.image ?? "";
}
