// Turns the files of `stack deploy` into the stack that the managers get. up/prepare.ts does the same for `up`.

import { preconditionError } from "../../../../proto/base/errors.ts";
import type { DeployOptions, StackSpec } from "../../../../proto/gen/stacks.ts";
import {
  type NormalizedService,
  type NormalizedServiceSpec,
  normalizeServiceSpec,
} from "../../../../proto/model/objects.ts";
import { missingVolumes } from "../../../../proto/rpc/missing-volumes.ts";
import type { ServiceBuild } from "../../../docker/compose/stack/builds.ts";
import { checkRequests } from "../../compatibility.ts";
import type { OnProgress, OperationClient } from "../../operation.ts";
import type { PromotionOptions } from "../promotion/apply.ts";
import { type ImageKept, type Pinned, UNPINNED } from "../service/images.ts";
import { type ImageOptions, prepareSpecs } from "../service/prepare.ts";
import type { Replacement } from "../up/types.ts";
import { allowedStack } from "./allow.ts";
import { consentedBuilds } from "./build-consent.ts";
import { deployedServices } from "./deployed.ts";
import type { ExpiryOptions } from "./expiry.ts";
import { externalVolumesOf, volumeListOf } from "./external-volumes.ts";
import { type StackSource, loadStack, readProject } from "./load.ts";
import { storedSourceOf } from "./stored-source.ts";

export interface StackOptions extends StackSource, ImageOptions, PromotionOptions {
  /** Removes the services that the files no longer have. */
  readonly prune?: boolean | undefined;
  /** With `up`, the writable directories whose copy in the cluster is replaced with the local one. */
  readonly replace?: readonly string[] | undefined;
  /** With `up`, the writable directories and files whose copy in the cluster stays in use despite local edits. */
  readonly keep?: readonly string[] | undefined;
  /** With `up`, the anonymous volumes lose their data and start again from the image. It needs `confirm`. */
  readonly renewAnonVolumes?: boolean | undefined;
  /** @internal Runs the builds and returns their images by name. Without it, nothing is built. */
  readonly build?: ((builds: readonly ServiceBuild[]) => Promise<ReadonlyMap<string, Pinned>>) | undefined;
}

export type PrepareRequest = StackOptions & ExpiryOptions & { readonly name: string; readonly plan: boolean };

export interface PreparedStack extends Pick<DeployOptions, "logins" | "redeploy" | "source"> {
  readonly spec: StackSpec;
  readonly unchecked: readonly string[];
  readonly builtImages?: readonly string[];
  readonly replacements?: readonly Replacement[];
  /** What a promotion asks about. */
  readonly doubts?: readonly string[];
}

interface PinRequest extends ImageOptions {
  readonly stack: StackSpec;
  readonly deployed: readonly NormalizedService[];
  readonly keptImages: readonly string[];
  /** Returns undefined for an image that is to be looked up. */
  readonly pinOf: (spec: NormalizedServiceSpec, before: NormalizedServiceSpec | undefined) => Pinned | undefined;
}

export async function prepareStack(
  client: OperationClient,
  request: PrepareRequest,
  onProgress: OnProgress<ImageKept>,
): Promise<PreparedStack> {
  const project = readProject(request);
  const { services = {} } = project.model;
  const mounted = Object.values(services).flatMap(({ volumes = [] }) => volumes.map(({ source }) => source));
  const external = externalVolumesOf(project.model).filter(({ key }) => mounted.includes(key));
  const current = external.length > 0 ? await deployedServices(client, request.name) : [];
  for (const { at, message } of await missingVolumes(volumeListOf(client), external, current))
    project.reading.losses.add(at, { setting: "external", message });
  const loaded = loadStack({ ...request, build: request.build !== undefined }, onProgress, project);
  const { keptImages } = loaded;
  const stack = await allowedStack(client, loaded);
  if (loaded.builds.length > 0) await checkRequests(client, "deployStack", [{ part: stack }]);
  const builds = consentedBuilds(loaded.builds, request, onProgress);
  const built = builds.length === 0 ? undefined : await request.build?.(builds);
  // Without a digest, the services of a skipped build keep their current image.
  const pinned = new Map(loaded.builds.map(({ image }) => [image, built?.get(image) ?? UNPINNED]));
  const deployed =
    request.resolveImage === "never" && keptImages.length === 0 ? [] : await deployedServices(client, stack.name);
  const options = { ...request, withRegistryAuth: !request.plan && request.withRegistryAuth };
  const prepared = await pinImages(
    client,
    { ...options, stack, deployed, keptImages, pinOf: ({ task }) => pinned.get(task.container.image) },
    onProgress,
  );
  return { ...prepared, source: storedSourceOf(project, request), builtImages: [...(built?.keys() ?? [])] };
}

export async function pinImages(
  client: OperationClient,
  request: PinRequest,
  onProgress: OnProgress<ImageKept>,
): Promise<PreparedStack> {
  const { deployed, keptImages, pinOf, stack } = request;
  const changes = stack.services.map((service) => {
    const spec = normalizeServiceSpec(service.spec);
    const before = deployed.find((each) => each.spec.name === spec.name);
    const { image } = spec.task.container;
    if (!keptImages.includes(image)) return { spec, before, pinned: pinOf(spec, before?.spec) };
    if (before?.spec.task.container.image === image) return { spec, before, pinned: UNPINNED };
    throw preconditionError(
      `service ${spec.name} does not run ${image}, and building it needs local files: deploy with the CLI`,
    );
  });
  const prepared = await prepareSpecs(client, { ...request, services: changes }, onProgress);
  const services = stack.services.map((service, index) => ({ ...service, ...prepared.services[index] }));
  return { ...prepared, spec: { ...stack, services } };
}
