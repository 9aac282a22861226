// Prepares specs for a create, update, plan or stack deploy: pins their images, including mounted ones, and finds the
// images' VOLUME paths and registry credentials.

import { Semaphore } from "../../../../proto/base/semaphore.ts";
import { cached } from "../../../../proto/base/cached.ts";
import type { ResolveImageRequest } from "../../../../proto/gen/local.ts";
import type { ImageVolumes, RegistryLogin } from "../../../../proto/gen/specs.ts";
import type { RegistryLogins } from "../../../../proto/gen/stacks.ts";
import { registriesOf, withPinnedMounts } from "../../../../proto/model/image/mounted-images.ts";
import { parseImageReference, registryOfImage } from "../../../../proto/model/image/reference.ts";
import { pinnedImageOf, withPinnedImage } from "../../../../proto/model/image/service-image.ts";
import type { NormalizedService, NormalizedServiceSpec } from "../../../../proto/model/objects.ts";
import { expiryWarning } from "../../../../proto/model/image/credential-expiry.ts";
import { type OnProgress, type OperationClient, reportWarnings } from "../../operation.ts";
import { type CredentialEnv, findCredentials } from "../registry/credentials.ts";
import { type ImageKept, type Pinned, imageVolumesOf, lookUpImage } from "./images.ts";

/** High enough that an unresponsive registry costs a stack only one timeout. */
const LOOKUPS_AT_ONCE = 64;

export interface ImageOptions {
  /** Which image names to resolve to digests. The default is "always". */
  readonly resolveImage?: "always" | "changed" | "never" | undefined;
  /** Pass `process.env` to use this host's registry credentials. Without it, registries are queried anonymously. */
  readonly credentialEnv?: CredentialEnv | undefined;
  /** Also sends those credentials to the cluster. Without any, nodes pull anonymously, as in Docker. */
  readonly withRegistryAuth?: boolean | undefined;
}

interface RequestedSpec {
  readonly spec: NormalizedServiceSpec;
  readonly before?: NormalizedService | undefined;
  /** Replaces the lookup of the service's own image. */
  readonly pinned?: Pinned | "unchanged" | undefined;
}

type PrepareRequest = ImageOptions & { readonly services: readonly RequestedSpec[] };

export interface PreparedSpecs {
  readonly services: readonly {
    readonly spec: NormalizedServiceSpec;
    readonly imageVolumes: ImageVolumes | undefined;
  }[];
  readonly logins: RegistryLogins | undefined;
  /** The images whose registry lookup failed. */
  readonly unchecked: readonly string[];
}

/** A service whose image is not looked up keeps its current digest for that name. */
export async function prepareSpecs(
  client: OperationClient,
  request: PrepareRequest,
  onProgress: OnProgress<ImageKept>,
): Promise<PreparedSpecs> {
  const { credentialEnv, resolveImage } = request;
  const found = await lookUpAll(client, request, onProgress);
  const specs = [];
  for (const service of request.services) {
    const { before } = service;
    const { image, mounts } = service.spec.task.container;
    const had = before?.spec.task.container.mounts ?? [];
    const addsMount = mounts.some((mount) => !had.includes(mount));
    const pinned = service.pinned === "unchanged" ? undefined : (service.pinned ?? found.get(service));
    const spec = await withPinnedMounts(withImage(service, pinned), {
      before,
      lookUp: async (query) =>
        addsMount && needsLookup(request, query)
          ? lookUpImage(client, { ...query, credentialEnv }, onProgress)
          : undefined,
    });
    // Removing a mount can expose a VOLUME of the image, so query the registry even though the image is unchanged.
    const mayExpose = service.pinned === "unchanged" && had.some((mount) => !mounts.includes(mount));
    const registry =
      (mayExpose || pinned?.isReused === true) && resolveImage !== "never" ? registryOfImage(image) : undefined;
    const remote =
      registry === undefined
        ? undefined
        : { login: await findCredentials(client, { registry, credentialEnv }, onProgress) };
    specs.push({ spec, known: pinned?.volumes, remote });
  }
  const volumes = new Map<string, Promise<ImageVolumes | undefined>>();
  const lookups = new Semaphore(LOOKUPS_AT_ONCE);
  const services = await Promise.all(
    specs.map(async ({ known, remote, spec }) => {
      const { image, imageDigest = "" } = spec.task.container;
      const lookUp = (): Promise<ImageVolumes | undefined> =>
        lookups.run(() => imageVolumesOf(client, spec, remote), client.signal);
      return { spec, imageVolumes: known ?? (await cached(volumes, `${image}@${imageDigest}`, lookUp)) };
    }),
  );
  const failed = [...found].flatMap(([{ spec }, { failure }]) =>
    failure === undefined ? [] : spec.task.container.image,
  );
  const logins = request.withRegistryAuth === true ? await credentialsToSend(client, request, onProgress) : undefined;
  return { services, logins, unchecked: [...new Set(failed)].sort() };
}

export function needsLookup(
  { resolveImage }: ImageOptions,
  { current, reference }: Omit<ResolveImageRequest, "login">,
): boolean {
  return reference !== "" && resolveImage !== "never" && (resolveImage !== "changed" || current?.image !== reference);
}

function withImage({ before, spec }: RequestedSpec, pinned: Pinned | undefined): NormalizedServiceSpec {
  if (pinned === undefined) return spec;
  const { image, imageDigest, pinsLater } = spec.task.container;
  const isNew = pinned.digest !== "" && !(pinned.kept === true && before?.spec.task.container.image === image);
  // Without a digest the managers keep the service's current one, which another deploy may have changed by then.
  return isNew || imageDigest !== undefined || pinsLater !== pinned.pinsLater ? withPinnedImage(spec, pinned) : spec;
}

/** Services with the same current image and the same new name share one lookup, so they get the same digest. */
async function lookUpAll(
  client: OperationClient,
  request: PrepareRequest,
  onProgress: OnProgress<ImageKept>,
): Promise<ReadonlyMap<RequestedSpec, Pinned>> {
  const { credentialEnv, services } = request;
  const queries = services
    .map((each) => ({
      each,
      reference: each.spec.task.container.image,
      current: each.before && pinnedImageOf(each.before),
    }))
    .filter((query) => query.each.pinned === undefined && needsLookup(request, query));
  const logins = new Map<string, RegistryLogin | undefined>();
  for (const registry of new Set(queries.map(({ reference }) => parseImageReference(reference).domain)))
    logins.set(registry, await findCredentials(client, { registry, credentialEnv }, onProgress));
  const groups = Map.groupBy(queries, ({ current, reference }) =>
    [reference, current?.image, current?.digest].join(" "),
  ).values();
  const found = new Map<RequestedSpec, Pinned>();
  const work = async (): Promise<void> => {
    for (const group of groups) {
      const { reference = "", current } = group[0] ?? {};
      const login = logins.get(parseImageReference(reference).domain);
      const pinned = await lookUpImage(client, { reference, login, current }, onProgress);
      for (const { each } of group) found.set(each, pinned);
    }
  };
  await Promise.all(Array.from({ length: LOOKUPS_AT_ONCE }, work));
  return found;
}

async function credentialsToSend(
  client: OperationClient,
  { credentialEnv, services }: PrepareRequest,
  onProgress: OnProgress,
): Promise<RegistryLogins> {
  const found: RegistryLogin[] = [];
  for (const registry of new Set(services.flatMap(({ spec }) => [...registriesOf(spec.task.container)]))) {
    const login = await findCredentials(client, { registry, credentialEnv }, onProgress);
    if (login !== undefined) found.push(login);
  }
  reportWarnings(
    onProgress,
    found.flatMap((login) => expiryWarning(login) ?? []),
  );
  return { logins: found };
}
