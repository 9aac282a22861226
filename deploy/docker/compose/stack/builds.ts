// Lists the builds of a stack: one per image that a service's `build` produces, ordered after the images that it uses
// as contexts.

import { asWarning } from "../../../../proto/base/warning.ts";
import { type BuildJob, isRemoteContext } from "../../../../proto/model/image/build-job.ts";
import { type SourceLocation, mapNamed, own, locationOf, errorAt, withErrorContext } from "../location.ts";
import { type ReadContext, absolutePath } from "../read-context.ts";
import type { Build, Service } from "../types.ts";
import { imageOf } from "./container.ts";
import { contentOf } from "./files.ts";
import { type StackScope, convertEach, warnIgnored, isSet } from "./scope.ts";
import { earlierInput, noteInput } from "../usage.ts";

export interface ServiceBuild {
  readonly service: string;
  /** The image name as it appears in the service's spec. */
  readonly image: string;
  readonly job: BuildJob;
  readonly at: SourceLocation | undefined;
}

const OF_SERVICE = "service:";
const NO_ATTESTATIONS = "attestations are not supported";

/** The service without its `build` section. An unnamed image gets Compose's default name. */
export function asBuilt(key: string, service: Service, { stack }: StackScope): Service {
  if (service.build === undefined) return service;
  return {
    ...service,
    build: undefined,
    image: isSet(service.image) ? service.image : `${stack}-${key}`.toLowerCase(),
  };
}

/**
 * A pasted file has no build context. Returns the images that its earlier deploy built, and throws InvalidArgument for
 * any other build, unless that deploy also ignored builds.
 */
export function keptImagesOf(scope: StackScope): readonly string[] {
  const { model, notes, reading } = scope;
  if (reading.files.isPasted !== true || reading.files.basedOn?.build === false) return [];
  return Object.entries(model.services ?? {}).flatMap(([key, service]) => {
    if (service.build === undefined) return [];
    const at = locationOf(service, "build");
    if (earlierInput(reading, "build", key) === undefined)
      throw errorAt(at, 'build needs local files: replace it with an image, or use "tsswarm stack deploy --build"');
    noteInput(reading, "build", key);
    notes.add(at, asWarning("kept-without-source", `service ${key} keeps its current image, and is not built`));
    return imageOf(key, asBuilt(key, service, scope));
  });
}

/** Throws SwarmError, naming the file and the line. */
export function buildsOf(scope: StackScope): readonly ServiceBuild[] {
  const { services = {} } = scope.model;
  const byImage = new Map<string, ServiceBuild>();
  /** The value is undefined while the service's dependencies are being visited. */
  const images = new Map<string, string | undefined>();
  const visit = (key: string): string | undefined => {
    const service = own(services, key);
    if (service?.build === undefined || images.has(key)) return images.get(key);
    noteInput(scope.reading, "build", key);
    if (service.skipsBuild === true) return imageOf(key, asBuilt(key, service, scope));
    images.set(key, undefined);
    const { build, platform = "" } = service;
    const image = imageOf(key, asBuilt(key, service, scope));
    const job = {
      ...jobOf(build, scope),
      tags: [image, ...(build.tags ?? [])],
      platform: platform === "" ? build.platforms : [platform],
      contexts: contextsOf(build, scope, visit),
    };
    const same = byImage.get(image);
    if (same === undefined) byImage.set(image, { service: key, image, job, at: locationOf(service, "build") });
    else if (JSON.stringify(same.job) !== JSON.stringify(job))
      throw errorAt(
        locationOf(service, "build"),
        `services ${same.service} and ${key} build ${image} differently: use a different image name for each`,
      );
    images.set(key, image);
    return image;
  };
  convertEach(scope, Object.keys(services), visit);
  return [...byImage.values()];
}

function contextsOf(
  build: Build,
  { reading }: StackScope,
  imageBuiltFor: (key: string) => string | undefined,
): BuildJob["contexts"] {
  return mapNamed(build.additional_contexts, (written) => {
    if (!written.startsWith(OF_SERVICE)) return resolveContext(written, reading);
    const image = imageBuiltFor(written.slice(OF_SERVICE.length));
    if (image !== undefined) return `docker-image://${image}`;
    throw errorAt(
      locationOf(build, "additional_contexts"),
      `${written} must be a service with a build section that does not depend on this one`,
    );
  });
}

function jobOf(build: Build, scope: StackScope): Omit<BuildJob, "tags" | "contexts"> {
  const { reading } = scope;
  const { dockerfile = "", dockerfile_inline: dockerfileText } = build;
  if (dockerfile !== "" && dockerfileText !== undefined)
    throw errorAt(locationOf(build, "dockerfile"), "build has both dockerfile and dockerfile_inline: remove one");
  warnIgnored(scope, build, { provenance: NO_ATTESTATIONS, sbom: NO_ATTESTATIONS });
  const context = resolveContext(build.context ?? ".", reading);
  return {
    context,
    file:
      dockerfile === "" || isRemoteContext(context)
        ? dockerfile
        : absolutePath(dockerfile, { ...reading, directory: context }),
    dockerfileText,
    args: mapNamed(build.args, (value, name) => value ?? own(reading.env, name)),
    labels: build.labels ?? {},
    secrets: secretsOf(build, scope),
    noCache: build.no_cache ?? false,
    pull: build.pull,
    target: build.target,
    network: build.network,
    shmSize: build.shm_size === undefined ? undefined : Number(build.shm_size),
    ssh: build.ssh,
    cacheFrom: build.cache_from,
    cacheTo: build.cache_to,
    addHost: build.extra_hosts,
    ulimit: Object.entries(build.ulimits ?? {}).map(
      ([name, limit]) => `${name}=${typeof limit === "number" ? limit : [limit.soft, limit.hard].join(":")}`,
    ),
    allow: [...(build.entitlements ?? []), ...(build.privileged === true ? ["security.insecure"] : [])],
  };
}

function secretsOf(build: Build, { model, reading }: StackScope): BuildJob["secrets"] {
  const read = (key: string): Uint8Array => {
    const declared = own(model.secrets, key);
    if (declared !== undefined && declared.external !== true) return contentOf(declared, reading);
    throw errorAt(undefined, "declare it under the top-level secrets, with a file or an environment variable");
  };
  const at = locationOf(build, "secrets");
  return new Map(
    build.secrets?.map(({ source = "", target = source }) => [
      target,
      withErrorContext(at, `build secret ${source}`, () => read(source)),
    ]),
  );
}

function resolveContext(written: string, reading: ReadContext): string {
  return isRemoteContext(written) ? written : absolutePath(written, reading);
}
