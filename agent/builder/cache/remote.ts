// Cache import and export. Step outcomes are stored in a field of an image config: that of the built image (inline
// cache), or that of an image holding only the steps' layers (registry cache), which any registry accepts. Imported
// data is untrusted.

import { defined } from "../../../proto/base/assert.ts";
import { readAtMost } from "../../../proto/base/bytes.ts";
import { isSwarmError, invalid } from "../../../proto/base/errors.ts";
import { asWarning } from "../../../proto/base/warning.ts";
import { parseImageReference } from "../../../proto/model/image/reference.ts";
import { synthesizeManifest } from "../../image/archive/images.ts";
import type { Layers } from "../../image/store/build-store.ts";
import { chooseImage } from "../../image/choose-image.ts";
import type { Descriptor, Origin, OutgoingBlob } from "../../image/content.ts";
import { asDockerLayer } from "../../image/derive.ts";
import {
  DOCUMENT_BYTES_MAX,
  invalidImage,
  isSha256,
  parseJson,
  record,
  sha256,
  strings,
} from "../../image/image-config.ts";
import type { Platform } from "../../image/platform.ts";
import { localOrigin } from "../../image/transfer/local-origin.ts";
import type { Job } from "../job.ts";
import { buildCredentials, registryOf } from "../solve/bases.ts";
import type { CacheExport } from "../types.ts";
import { type StepOutcome, scopeSuffix } from "./keys.ts";

export const CACHE_FIELD = "tsswarm.build.cache.v1";
const WHAT = "the cache metadata in its config";
const KEY = /^[0-9a-f]{64}$/;
const TIME_MS_MAX = Date.UTC(9999, 0);

export interface CacheCandidate {
  readonly outcome: StepOutcome;
  /** Undefined if the step has no layer or the layer was not exported. */
  readonly blob: Descriptor | undefined;
  readonly origins: readonly Origin[];
}

/** Returns the imported entries, indexed by both of their keys. An unavailable cache only causes a warning. */
export async function importCaches(
  job: Job,
  platforms: readonly Platform[],
): Promise<ReadonlyMap<string, CacheCandidate>> {
  const offers = new Map<string, CacheCandidate>();
  const suffix = scopeSuffix(job.request);
  // A hit is recorded under both keys, which must not replace the records of another scope.
  const isInScope = ({ outcome }: CacheCandidate): boolean =>
    outcome.id.endsWith(suffix) && outcome.quickKey.endsWith(suffix);
  for (const ref of job.request.cacheFrom ?? []) {
    const found = await job.progress.internal(`importing cache manifest from ${ref}`, (shown) =>
      Array.fromAsync(platforms, (platform) =>
        offersOf(job, ref, platform).catch((error: unknown) => {
          if (job.signal.aborted || !isSwarmError(error)) throw error;
          shown.warn(asWarning("build-cache", `ignoring cache ${ref}: ${error.message}`));
          return [];
        }),
      ),
    );
    for (const offer of found.flat().filter(isInScope))
      for (const key of [offer.outcome.id, offer.outcome.quickKey])
        if (offers.get(key)?.blob === undefined) offers.set(key, offer);
  }
  return offers;
}

async function offersOf(job: Job, ref: string, platform: Platform): Promise<readonly CacheCandidate[]> {
  const { pins, signal } = job;
  const { restriction } = job.request;
  const local = restriction === undefined ? ref : await restriction.images.tags.usableId(ref, signal);
  const here = local === undefined ? undefined : pins.image(local);
  if (here !== undefined)
    return readOffers(
      here.configBytes,
      here.layers.map(({ blob }) => blob),
      [],
    );
  const origin = await registryOf(job, parseImageReference(ref));
  const chosen = await chooseImage(
    await origin.resolve(signal),
    { ...platform, isExact: false },
    { get: ({ digest }) => origin.manifest(digest, signal) },
  );
  if (chosen === undefined) throw invalid("it was created by another builder or for another platform");
  const bytes = await readAtMost(origin.blob(chosen.config, { from: 0 }, signal), DOCUMENT_BYTES_MAX);
  if (bytes === undefined) throw invalidImage("its config is too large");
  if (sha256(bytes) !== chosen.config.digest) throw invalidImage("its config does not match its digest");
  const blobs = chosen.layers.map(({ digest, mediaType, sizeBytes }) =>
    asDockerLayer({ digest, mediaType, sizeBytes }),
  );
  return readOffers(bytes, blobs, [origin]);
}

function readOffers(
  config: Uint8Array,
  blobs: readonly Descriptor[],
  origins: readonly Origin[],
): readonly CacheCandidate[] {
  const { [CACHE_FIELD]: outcomes, rootfs } = record(parseJson(config, WHAT), WHAT);
  if (!Array.isArray(outcomes)) throw invalid("it was not built by tsswarm with --cache-to");
  const byDiffId = new Map(
    strings(record(rootfs, WHAT)["diff_ids"], WHAT).map((diffId, index) => [diffId, blobs[index]]),
  );
  return outcomes.map((entry: unknown) => {
    const fields = record(entry, WHAT);
    const [id = "", quickKey = "", diffId = ""] = strings([fields["id"], fields["quickKey"], fields["diffId"]], WHAT);
    const { createdAtMs } = fields;
    const isTime = typeof createdAtMs === "number" && createdAtMs >= 0 && createdAtMs <= TIME_MS_MAX;
    if (!isTime || !KEY.test(id) || !KEY.test(quickKey) || (diffId !== "" && !isSha256(diffId)))
      throw invalidImage(`${WHAT} is corrupt`);
    return {
      outcome: { id, quickKey, diffId, createdAtMs },
      blob: diffId === "" ? undefined : byDiffId.get(diffId),
      origins,
    };
  });
}

export async function exportCache(
  job: Job,
  to: CacheExport & { readonly kind: "registry" },
  content: { readonly outcomes: readonly StepOutcome[]; readonly layers: Layers },
): Promise<void> {
  await job.progress.internal("exporting cache to registry", async (shown) => {
    try {
      shown.report({ text: `writing cache manifest ${(await push(job, to.ref, content)).digest}`, isDone: true });
    } catch (error) {
      if (to.ignoresErrors !== true || job.signal.aborted || !isSwarmError(error)) throw error;
      shown.warn(asWarning("build-cache", `failed to export cache to ${to.ref}: ${error.message}`));
    }
  });
}

async function push(
  job: Job,
  ref: string,
  { layers, outcomes }: Parameters<typeof exportCache>[2],
): Promise<Descriptor> {
  const { pins, hostPlatform, registries, signal } = job;
  const blobs = new Map<string, OutgoingBlob>();
  for (const layer of layers)
    if (!blobs.has(layer.diffId)) blobs.set(layer.diffId, await pins.compressed(layer, signal));
  const rootfs = { type: "layers", diff_ids: [...blobs.keys()] };
  const bytes = Buffer.from(
    JSON.stringify({ architecture: hostPlatform.architecture, os: hostPlatform.os, rootfs, [CACHE_FIELD]: outcomes }),
  );
  const { config, documents } = synthesizeManifest(
    { digest: sha256(bytes), sizeBytes: bytes.length },
    [...blobs.values()].map(({ descriptor }) => descriptor),
  );
  const own = {
    descriptor: config,
    repositories: [],
    read: () => localOrigin(() => [bytes]).blob(config, { from: 0 }, signal),
  };
  const image = {
    root: defined(documents[0], "a manifest").descriptor,
    manifests: documents,
    blobs: [...blobs.values(), own],
  };
  const reference = parseImageReference(ref);
  const [login] = await buildCredentials(job, reference);
  return registries.push({ reference, login }, image, () => undefined, signal);
}
