// Pulls an image from any origin: selects the manifest for this platform and ingests it.

import { childSignal } from "../../../proto/base/abort.ts";
import { type SwarmError, isSwarmError, notFound, unlessCode } from "../../../proto/base/errors.ts";
import type { ImageProgress } from "../../../proto/gen/local.ts";
import { familiarReference, type ImageReference } from "../../../proto/model/image/reference.ts";
import { type Documents, chooseImage, noMatchingImage } from "../choose-image.ts";
import type { Descriptor, ManifestBytes, Origin } from "../content.ts";
import type { ImageStorage } from "../store/image-storage.ts";
import { invalidImage, DOCUMENT_BYTES_MAX, sha256 } from "../image-config.ts";
import type { IngestRequest, ImageIngester } from "../store/ingest.ts";
import { parseManifest, referencedDescriptors } from "../manifest.ts";
import { parsePlatform, type TargetPlatform } from "../platform.ts";
import { ProgressFeed } from "./progress-feed.ts";
import type { PullRequest } from "../store/api.ts";
import { COPY } from "../store/image-metadata.ts";
import { bytesOf } from "./fetch-image.ts";

const PLATFORMS_MAX = 32;

export interface Puller {
  readonly storage: ImageStorage;
  readonly intake: ImageIngester;
  readonly hostPlatform: TargetPlatform;
}

export async function* pullImage(
  puller: Puller,
  request: PullRequest,
  signal: AbortSignal,
): AsyncGenerator<ImageProgress> {
  const feed = new ProgressFeed();
  using until = childSignal(signal);
  yield* feed.until(pull(puller, { ...request, feed }, until.signal), () =>
    until.abort(new Error("the pull is no longer needed")),
  );
}

async function pull(
  { storage, intake, hostPlatform }: Puller,
  request: PullRequest & { readonly feed: ProgressFeed },
  signal: AbortSignal,
): Promise<void> {
  const { feed, origins, reference, root } = request;
  const wanted = request.platform === undefined ? hostPlatform : parsePlatform(request.platform);
  const get = (descriptor: Descriptor): Promise<ManifestBytes | undefined> =>
    manifestOf(storage, { descriptor, origins }, signal);
  const chosen = await chooseImage(root, wanted, { get });
  if (chosen === undefined) {
    const found = await get(root);
    if (found === undefined) throw notFound(`manifest for ${nameOf(reference)} not found`);
    throw noMatchingImage(parseManifest(found), wanted);
  }
  const arrival: IngestRequest = {
    chosen,
    origins,
    feed,
    beside: [],
    from: "registry" as const,
    isReplica: request.isReplica === true,
    isNamed: request.isNamed === true,
    tags: reference.digest === undefined ? [nameOf(reference)] : [],
    mark: reference.digest === undefined ? undefined : COPY,
    repositories: [`${reference.domain}/${reference.path}`],
  };
  await intake.arrive(arrival, signal);
  if (request.isReplica === true) await addOtherPlatforms({ intake, get }, arrival, signal);
  feed.report({ status: `Digest: ${root.digest}` });
}

/** A replica stands in for the original, so it also takes each other platform that the origins have in full. */
async function addOtherPlatforms(
  { get, intake }: Pick<Documents, "get"> & Pick<Puller, "intake">,
  arrival: IngestRequest,
  signal: AbortSignal,
): Promise<void> {
  const [root, own] = arrival.chosen.documents;
  const index = root && parseManifest({ mediaType: root.descriptor.mediaType, bytes: root.bytes });
  if (index?.kind !== "index") return;
  for (const { descriptor } of index.entries.slice(0, PLATFORMS_MAX)) {
    const found = descriptor.digest === own?.descriptor.digest ? undefined : await get(descriptor);
    if (found === undefined) continue;
    const beside = [descriptor, ...referencedDescriptors(found, () => 0)];
    await intake.arrive({ ...arrival, beside, feed: new ProgressFeed() }, signal).catch(unlessCode("NotFound"));
  }
}

function nameOf(reference: ImageReference): string {
  return familiarReference(reference);
}

/** Reads a manifest from the store, or else from the first origin that has it. Returns undefined if none does. */
export async function manifestOf(
  storage: ImageStorage,
  of: { readonly descriptor: Descriptor; readonly origins: readonly Origin[] },
  signal: AbortSignal,
): Promise<ManifestBytes | undefined> {
  const { digest, mediaType } = of.descriptor;
  if (storage.content.has(digest)) return { mediaType, bytes: await bytesOf(storage.content, digest, signal) };
  let failure: SwarmError | undefined;
  for (const origin of of.origins) {
    try {
      const found = await origin.manifest(digest, signal);
      if (found.bytes.length > DOCUMENT_BYTES_MAX)
        throw invalidImage(`${digest} is larger than ${DOCUMENT_BYTES_MAX} bytes`);
      if (sha256(found.bytes) === digest) return found;
      throw invalidImage(`the content of ${digest} does not match its digest (from ${origin.name})`);
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      if (!isSwarmError(error, "NotFound")) failure = error;
    }
  }
  if (failure !== undefined) throw failure;
  return undefined;
}
