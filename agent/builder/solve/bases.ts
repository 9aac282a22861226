// Resolves the images that a build starts from or copies from: locally if present, otherwise from their registries.
// Only an image for this node is pulled under its name. One for another platform or a preview goes to the build cache.

import { isSwarmError, notFound, rewrap } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import type { ImageProgress } from "../../../proto/gen/local.ts";
import type { RegistryLogin } from "../../../proto/gen/specs.ts";
import {
  type ImageReference,
  familiarReference,
  familiarRepository,
  fullReference,
  parseImageReference,
} from "../../../proto/model/image/reference.ts";
import { noSuchImage } from "../../../proto/model/image/no-such-image.ts";
import { imageDenied } from "../../../proto/model/users/images.ts";
import type { Descriptor, Origin } from "../../image/content.ts";
import { isSha256 } from "../../image/image-config.ts";
import { type Platform, type TargetPlatform, platformText, runsOn } from "../../image/platform.ts";
import type { PinnedImage, Layers } from "../../image/store/build-store.ts";
import { ProgressFeed } from "../../image/transfer/progress-feed.ts";
import { PullProgress } from "../../image/transfer/pull-progress.ts";
import { RegistryAccess } from "../../image/transfer/registry-access.ts";
import { keyOf } from "../cache/keys.ts";
import type { Job } from "../job.ts";
import { mismatch } from "../plan/platforms.ts";
import type { BaseImage } from "../plan/types.ts";
import type { StepReporter } from "../progress.ts";

interface Lookup {
  readonly ref: string;
  /** Undefined for an image ID. */
  readonly reference: ImageReference | undefined;
  readonly platform: TargetPlatform;
  readonly shown: StepReporter;
}

export async function baseImage(job: Job, ref: string, platform: TargetPlatform): Promise<BaseImage> {
  const reference = referenceOf(ref);
  const name = reference === undefined ? ref : fullReference(reference);
  const prefix = isHost(job, platform) ? "" : `${platformText(platform)} `;
  return job.progress.internal(`[${prefix}internal] load metadata for ${name}`, async (shown) => {
    const previewed = job.request.pull === true ? undefined : job.preview?.find(ref, platform, job.pins);
    if (previewed !== undefined) return { ...previewed, name };
    const permitted = await permittedRef(job, ref, platform);
    const lookup = { ref: permitted, reference: referenceOf(permitted), platform, shown };
    const found = await find(job, lookup).catch((cause: unknown) => {
      if (job.signal.aborted || !isSwarmError(cause)) throw cause;
      throw rewrap(cause, `failed to resolve source metadata for ${name}: ${cause.message}`);
    });
    if (found === undefined) throw noSuchImage(ref);
    const image = { ...found, name };
    if (!runsOn(image.platform, platform)) shown.warn(asWarning("other-platform", mismatch(image, platform)));
    return image;
  });
}

function referenceOf(ref: string): ImageReference | undefined {
  return isSha256(ref) ? undefined : parseImageReference(ref);
}

/**
 * For a deployer, returns the ID of a local image that they may use, or else a digest that the registry serves to them.
 * Neither can select another image on this node, or move a tag. Throws PermissionDenied.
 */
async function permittedRef(job: Job, ref: string, platform: TargetPlatform): Promise<string> {
  const { request, signal, slots } = job;
  if (request.restriction === undefined) return ref;
  const { images } = request.restriction;
  const reference = referenceOf(ref);
  const id = request.pull === true && reference !== undefined ? undefined : await images.tags.usableId(ref, signal);
  if (id !== undefined) return id;
  if (reference === undefined) throw imageDenied(images.rights.user, ref);
  const own = await request.login?.(reference.domain, signal);
  const query = { image: ref, logins: own === undefined ? [] : [own], targets: [platform] };
  const { digest } = await slots.run(() => images.verify(query, signal), signal);
  return familiarReference({ ...reference, tag: undefined, digest });
}

function isHost({ hostPlatform }: Job, platform: Platform): boolean {
  return platformText(platform) === platformText(hostPlatform);
}

async function find(job: Job, lookup: Lookup): Promise<PinnedImage | undefined> {
  const { pins, request, signal, slots } = job;
  const { platform, ref, reference, shown } = lookup;
  const mustPull = request.pull === true && reference !== undefined;
  const local = pins.image(ref);
  const fits =
    local !== undefined && (runsOn(local.platform, platform) || (!platform.isExact && local.index === undefined));
  if (fits && !mustPull) return local;
  if (reference !== undefined && job.preview === undefined && isHost(job, platform) && (fits || local === undefined)) {
    await slots.run(() => pull(job, reference, shown), signal);
    return pins.image(ref);
  }
  const fallback = mustPull ? undefined : local;
  // Only this digest was verified for a deployer. The local copy may have come with an index that lists anything.
  const index = request.restriction !== undefined && reference !== undefined ? undefined : fallback?.index;
  try {
    const other = await slots.run(() => borrow(job, lookup, index), signal);
    return other !== undefined && runsOn(other.platform, platform) ? other : (fallback ?? other);
  } catch (error) {
    // Files can be copied from an image of any platform.
    if (fallback === undefined || signal.aborted || !isSwarmError(error)) throw error;
    shown.warn(
      asWarning("build-base-fallback", `failed to pull ${ref} for ${platformText(platform)}: ${error.message}`),
    );
    return fallback;
  }
}

async function pull(job: Job, reference: ImageReference, shown: StepReporter): Promise<void> {
  const registry = await registryOf(job, reference);
  const root = await registry.resolve(job.signal);
  await showPull(job.images.pull({ reference, root, origins: [registry] }, job.signal), root, shown);
  const attributes = { name: familiarRepository(reference) };
  job.engine.events.publish({ type: "image", action: "pull", id: familiarReference(reference), attributes });
}

/** Prefers the index of the local image, so that all platforms use the same version of it. */
async function borrow(job: Job, lookup: Lookup, index: Descriptor | undefined): Promise<PinnedImage | undefined> {
  const { platform, reference } = lookup;
  const registry = reference === undefined ? undefined : await registryOf(job, reference);
  const origins = registry === undefined ? [] : [registry];
  const listed = index === undefined ? undefined : await fetchToCache(job, lookup, { root: index, origins });
  if (listed !== undefined || registry === undefined) return listed;
  const image = await fetchToCache(job, lookup, { root: await registry.resolve(job.signal), origins });
  if (image !== undefined) return image;
  throw notFound(`no matching manifest for ${platformText(platform)} in the manifest list entries`);
}

async function fetchToCache(
  job: Job,
  { platform, ref, shown }: Lookup,
  from: { readonly root: Descriptor; readonly origins: readonly Origin[] },
): Promise<PinnedImage | undefined> {
  const feed = new ProgressFeed();
  const fetching = job.pins.borrow({ ...from, feed }, platform, job.signal);
  await showPull(
    feed.until(
      fetching.then(() => undefined),
      () => undefined,
    ),
    from.root,
    shown,
  );
  const image = await fetching;
  cacheLayers(job, image?.layers ?? [], `pulled from ${ref} for ${platformText(platform)}`);
  return image;
}

/** Retains the layers of an image that is not stored, for the next build that starts from it. */
export function cacheLayers({ clock, records, used }: Job, layers: Layers, description: string): void {
  for (const layer of layers) {
    const id = keyOf("base", layer.chainId);
    const createdAtMs = records.get(id)?.createdAtMs ?? clock.now();
    used.note({ id, quickKey: id, createdAtMs, layer, description, type: "regular", sizeBytes: 0 });
  }
}

async function showPull(
  lines: AsyncIterable<ImageProgress>,
  root: Descriptor,
  { report }: StepReporter,
): Promise<void> {
  const text = `pulling ${root.digest}`;
  const progress = new PullProgress();
  let bytes = {};
  for await (const line of lines) {
    const { done, total } = progress.add(line);
    bytes = { doneBytes: done, totalBytes: total };
    report({ text, ...bytes, isDone: false });
  }
  report({ text, ...bytes, isDone: true });
}

export async function registryOf(job: Job, reference: ImageReference): Promise<RegistryAccess> {
  return new RegistryAccess({
    registries: job.registries,
    reference,
    logins: await buildCredentials(job, reference),
  });
}

/** The client's credentials come first. */
export async function buildCredentials(job: Job, reference: ImageReference): Promise<readonly RegistryLogin[]> {
  const { request, signal } = job;
  const own = await request.login?.(reference.domain, signal);
  const stored = request.restriction?.images.logins(reference, signal) ?? job.loginsFor(reference.domain, signal);
  return [...(own === undefined ? [] : [own]), ...(await stored)];
}
