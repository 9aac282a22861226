// Selects the image for a platform from a manifest or an index, which may be nested. The caller supplies the documents.

import { type SwarmError, notFound } from "../../proto/base/errors.ts";
import type { Descriptor, ManifestBytes } from "./content.ts";
import { invalidImage } from "./image-config.ts";
import { type Manifest, mediaTypeOf, parseManifest } from "./manifest.ts";
import { matchingPlatforms, platformText, type TargetPlatform } from "./platform.ts";

export interface Document {
  readonly descriptor: Descriptor;
  readonly bytes: Uint8Array;
}

export interface ChosenImage {
  /** The chain from the root manifest or index to the image's own manifest, which is last. */
  readonly documents: readonly Document[];
  readonly config: Descriptor;
  readonly layers: readonly Descriptor[];
}

export interface Documents {
  /** Returns a document that was verified against its digest, or undefined if it does not exist. */
  readonly get: (descriptor: Descriptor) => Promise<ManifestBytes | undefined>;
  /** Supplies the size for descriptors that lack one. */
  readonly sizeOf?: (digest: string) => number | undefined;
}

/** An index may list indexes, which list manifests. */
const DEPTH_MAX = 3;
/** Limit on the documents read for one image, because nested indexes could reference millions. */
const DOCUMENTS_MAX = 100;

/**
 * Returns undefined if `root` is missing or has no image for the platform. Throws InvalidArgument for invalid
 * documents.
 */
export async function chooseImage(
  root: Descriptor,
  wanted: TargetPlatform,
  documents: Documents,
): Promise<ChosenImage | undefined> {
  let reads = 0;
  const get: Documents["get"] = (descriptor) => {
    if (++reads > DOCUMENTS_MAX)
      throw invalidImage(`resolving it requires reading more than ${DOCUMENTS_MAX} manifests`);
    return documents.get(descriptor);
  };
  return choose(root, { wanted, documents: { ...documents, get }, above: [] });
}

async function choose(
  descriptor: Descriptor,
  at: { readonly wanted: TargetPlatform; readonly documents: Documents; readonly above: readonly Document[] },
): Promise<ChosenImage | undefined> {
  const found = await at.documents.get(descriptor);
  if (found === undefined) return undefined;
  const mediaType = found.mediaType || descriptor.mediaType || mediaTypeOf(found.bytes);
  const above = [...at.above, { descriptor: { ...descriptor, mediaType }, bytes: found.bytes }];
  const manifest = parseManifest(found, at.documents.sizeOf);
  switch (manifest.kind) {
    case "image":
      return { documents: above, config: manifest.config, layers: manifest.layers };
    case "other":
      return undefined;
    case "index":
      if (above.length > DEPTH_MAX) throw invalidImage("its indexes are nested too deeply");
      for (const entry of matchingPlatforms(manifest.entries, at.wanted)) {
        const inner = await choose(entry.descriptor, { ...at, above });
        if (inner !== undefined) return inner;
      }
      return undefined;
  }
}

/** Returns the error for a document in which chooseImage found nothing, using Docker's text where there is one. */
export function noMatchingImage(root: Manifest, wanted: TargetPlatform): SwarmError {
  if (root.kind === "other")
    return invalidImage(`it is not a runnable image (its type is ${JSON.stringify(root.what.slice(0, 100))})`);
  const all = root.kind === "image" ? [] : root.entries.flatMap(({ platform }) => platform ?? []);
  const only = all.length === 0 ? "" : `; available platforms: ${all.slice(0, 20).map(platformText).join(", ")}`;
  return notFound(`no matching manifest for ${platformText(wanted)} in the manifest list entries${only}`);
}
