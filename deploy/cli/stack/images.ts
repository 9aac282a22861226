// Resolves the digests of a stack's images before it is deployed, according to --resolve-image.

import type { RegistryLogins, StackService, StackSpec } from "../../../proto/gen/stacks.ts";
import { type NormalizedService, normalizeService, normalizeServiceSpec } from "../../../proto/model/objects.ts";
import type { Pinned } from "../../client/operations/service/images.ts";
import { type ImageOptions, prepareSpecs } from "../../client/operations/service/prepare.ts";
import { type Context, warn } from "../context.ts";
import { servicesOf } from "./lists.ts";
import type { DeployFlags } from "./deploy-options.ts";

export interface PinnedStack {
  readonly stack: StackSpec;
  readonly logins: RegistryLogins | undefined;
  /** The images whose registry lookup failed. */
  readonly unchecked: readonly string[];
}

/** A service whose image is not looked up keeps its current digest for that name. */
export async function withDigests(
  context: Context,
  stack: StackSpec,
  { plan, resolveImage: mode, withRegistryAuth }: DeployFlags,
  built: ReadonlyMap<string, Pinned> = new Map(),
): Promise<PinnedStack> {
  const deployed = mode === "never" ? [] : await deployedServices(context, stack.name);
  const requested = stack.services.map((service) => ({
    spec: normalizeServiceSpec(service.spec),
    before: deployed.find(({ spec }) => spec.name === service.spec?.name),
    pinned: built.get(imageOf(service)),
  }));
  const request = {
    services: requested,
    resolveImage: mode as ImageOptions["resolveImage"],
    credentialEnv: context.page === undefined ? context.env : context.page.credentialEnv,
    withRegistryAuth: plan !== true && withRegistryAuth,
  };
  const { services, ...rest } = await prepareSpecs(context, request, (event) =>
    event.kind === "warning" ? warn(context, event.message) : context.exit(1),
  );
  return { ...rest, stack: { ...stack, services: stack.services.map((each, at) => ({ ...each, ...services[at] })) } };
}

async function deployedServices(context: Context, stack: string): Promise<readonly NormalizedService[]> {
  return (await servicesOf(context, stack)).flatMap(({ service }) =>
    service === undefined ? [] : [normalizeService(service)],
  );
}

function imageOf({ spec }: Pick<StackService, "spec">): string {
  return spec?.task?.container?.image ?? "";
}
