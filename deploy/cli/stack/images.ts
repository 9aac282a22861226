// Resolves the digests of a stack's images before it is deployed, according to --resolve-image.

import type { ImageVolumes, RegistryLogin } from "../../../proto/gen/specs.ts";
import type { StackService, StackSpec } from "../../../proto/gen/stacks.ts";
import { parseImageReference } from "../../../proto/model/image/reference.ts";
import { type NormalizedService, normalizeService, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import { pinnedImageOf, withPinnedImage } from "../../../proto/model/image/service-image.ts";
import type { Context } from "../context.ts";
import { storedCredentials } from "../registry/stored-credentials.ts";
import { type Pinned, imageVolumesOf, lookUpImage } from "../../client/operations/service/images.ts";
import { pinnedMounts } from "../../client/operations/service/prepare.ts";
import { servicesOf } from "./lists.ts";

/** High enough that an unresponsive registry costs a stack only one timeout. */
const LOOKUPS_AT_ONCE = 64;

export interface PinnedStack {
  readonly stack: StackSpec;
  /** The images whose registry lookup failed. */
  readonly unchecked: readonly string[];
}

/** A service whose image is not looked up keeps its current digest for that name. */
export async function withDigests(
  context: Context,
  stack: StackSpec,
  mode: string,
  built: ReadonlyMap<string, Pinned> = new Map(),
): Promise<PinnedStack> {
  const deployed = mode === "never" ? [] : await deployedServices(context, stack.name);
  const found =
    mode === "never" ? new Map<StackService, Pinned>() : await lookUp(context, stack, { mode, built, deployed });
  const services: StackService[] = [];
  const volumes = new Map<string, ImageVolumes | undefined>();
  for (const service of stack.services) {
    const image = imageOf(service);
    const pinned = found.get(service) ?? built.get(image);
    const own =
      service.spec && pinned !== undefined && pinned.digest !== ""
        ? withPinnedImage(service.spec, pinned)
        : service.spec;
    const before = deployed.find((each) => each.spec.name === own?.name);
    const spec = own && (await pinnedMounts(context, normalizeServiceSpec(own), { before, mode }));
    if (!volumes.has(image)) volumes.set(image, await imageVolumesOf(context, spec, pinned));
    services.push({ ...service, spec, imageVolumes: volumes.get(image) });
  }
  const failed = [...found].filter(([, { failure }]) => failure !== undefined);
  return { stack: { ...stack, services }, unchecked: [...new Set(failed.map(([service]) => imageOf(service)))].sort() };
}

/** Services with the same current image and the same new name share one lookup, so they get the same digest. */
async function lookUp(
  context: Context,
  stack: StackSpec,
  {
    built,
    deployed,
    mode,
  }: {
    readonly mode: string;
    readonly built: ReadonlyMap<string, Pinned>;
    readonly deployed: readonly NormalizedService[];
  },
): Promise<ReadonlyMap<StackService, Pinned>> {
  const running = new Map(deployed.map((service) => [service.spec.name, pinnedImageOf(service)]));
  const questions = stack.services
    .map((service) => ({ service, reference: imageOf(service), current: running.get(service.spec?.name ?? "") }))
    .filter(({ reference }) => reference !== "" && !built.has(reference))
    .filter(({ current, reference }) => mode !== "changed" || current?.image !== reference);
  const logins = new Map<string, RegistryLogin | undefined>();
  for (const domain of new Set(questions.map(({ reference }) => parseImageReference(reference).domain)))
    logins.set(domain, await storedCredentials(context, domain));
  const groups = Map.groupBy(questions, ({ current, reference }) =>
    [reference, current?.image, current?.digest].join(" "),
  ).values();
  const found = new Map<StackService, Pinned>();
  const work = async (): Promise<void> => {
    for (const group of groups) {
      const { reference = "", current } = group[0] ?? {};
      const login = logins.get(parseImageReference(reference).domain);
      const pinned = await lookUpImage(context, { reference, login, current });
      // With an empty digest the managers keep the service's current one, which another deploy may have changed by
      // then.
      const digest = pinned.kept === true && current?.image === reference ? "" : pinned.digest;
      for (const { service } of group) found.set(service, { ...pinned, digest });
    }
  };
  await Promise.all(Array.from({ length: LOOKUPS_AT_ONCE }, work));
  return found;
}

async function deployedServices(context: Context, stack: string): Promise<readonly NormalizedService[]> {
  return (await servicesOf(context, stack)).flatMap(({ service }) =>
    service === undefined ? [] : [normalizeService(service)],
  );
}

function imageOf({ spec }: Pick<StackService, "spec">): string {
  return spec?.task?.container?.image ?? "";
}
