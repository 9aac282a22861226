// Finds the images for this platform in an OCI layout. Its index.json lists manifests, multi-platform indexes, and
// artifacts such as signatures and attestations.

import { type ArchiveContent, type ArchiveImage, familiarTags } from "./image.ts";
import { type ChosenImage, chooseImage, type Document } from "../choose-image.ts";
import type { Descriptor } from "../content.ts";
import { invalidImage, parseJson, record } from "../image-config.ts";
import { entriesOf, type IndexEntry, isDocument, parseManifest, referencedDescriptors } from "../manifest.ts";
import { matchingPlatforms, platformText, type TargetPlatform } from "../platform.ts";

/** Limit on the documents read from one archive. */
const DOCUMENTS_MAX = 10_000;

/** Throws InvalidArgument if there is no image for the platform. */
export async function ociImages(content: ArchiveContent, wanted: TargetPlatform): Promise<readonly ArchiveImage[]> {
  const top = await listed(content);
  const images: ArchiveImage[] = [];
  for (const { descriptor, annotations } of forPlatform(top, wanted)) {
    // Entries of index.json must exist. The entries of a nested index may be missing, because indexes are archived
    // unchanged.
    await content.manifest(descriptor.digest);
    const chosen = await chooseImage(descriptor, wanted, {
      get: async ({ digest }) => (content.has(digest) ? await content.manifest(digest) : undefined),
      sizeOf: (digest) => content.sizeOf(digest) ?? 0,
    });
    if (chosen === undefined) continue;
    const name = annotatedName(annotations);
    const tags = familiarTags(name === undefined ? [] : [name]);
    images.push({ chosen, beside: await relatedContent(content, chosen), tags });
  }
  if (images.length > 0) return images;
  const others = top.flatMap(({ platform }) => (platform === undefined ? [] : [platformText(platform)]));
  const only = others.length === 0 ? "" : `, only for ${others.join(", ")}`;
  throw invalidImage(`the archive has no image for ${wanted.architecture}${only}`);
}

/** Returns the chain of documents to the image with that config, if the layout has one. */
export async function ociImageOf(content: ArchiveContent, configDigest: string): Promise<ChosenImage | undefined> {
  let left = DOCUMENTS_MAX;
  const search = async (descriptor: Descriptor, above: readonly Document[]): Promise<ChosenImage | undefined> => {
    if (--left < 0 || !content.has(descriptor.digest)) return undefined;
    const found = await content.manifest(descriptor.digest);
    const documents = [...above, { descriptor, bytes: found.bytes }];
    const manifest = parseManifest(found, (digest) => content.sizeOf(digest) ?? 0);
    if (manifest.kind === "image" && manifest.config.digest === configDigest) return { documents, ...manifest };
    if (manifest.kind !== "index") return undefined;
    for (const entry of manifest.entries) {
      const inner = await search(entry.descriptor, documents);
      if (inner !== undefined) return inner;
    }
    return undefined;
  };
  for (const { descriptor } of await listed(content)) {
    const found = await search(descriptor, []);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Returns the archive's content under an image's root that does not belong to the image itself. */
export async function relatedContent(content: ArchiveContent, chosen: ChosenImage): Promise<readonly Descriptor[]> {
  const own = new Set(
    [...chosen.documents.map(({ descriptor }) => descriptor), chosen.config, ...chosen.layers].map(
      ({ digest }) => digest,
    ),
  );
  const found = new Map<string, Descriptor>();
  const queue = chosen.documents.map(({ descriptor }) => descriptor);
  for (let next = queue.shift(); next !== undefined && found.size < DOCUMENTS_MAX; next = queue.shift()) {
    if (!own.has(next.digest) && !isDocument(next.mediaType)) continue;
    const parts = referencedDescriptors(await content.manifest(next.digest), (digest) => content.sizeOf(digest) ?? 0);
    for (const part of parts) {
      if (own.has(part.digest) || found.has(part.digest) || !content.has(part.digest)) continue;
      found.set(part.digest, part);
      queue.push(part);
    }
  }
  return [...found.values()];
}

async function listed(content: ArchiveContent): Promise<readonly IndexEntry[]> {
  const index = record(parseJson(await content.archive.read("index.json"), "index.json"), "index.json");
  return entriesOf(index["manifests"], (digest) => content.sizeOf(digest) ?? 0);
}

/** Picks the best entry for this platform among those with the same name, plus all entries without a platform. */
function forPlatform(all: readonly IndexEntry[], wanted: TargetPlatform): readonly IndexEntry[] {
  return all.filter((one) => {
    if (one.platform === undefined) return true;
    const same = all.filter((other) => annotatedName(other.annotations) === annotatedName(one.annotations));
    return matchingPlatforms(same, wanted)[0] === one;
  });
}

/**
 * containerd's and Docker's annotation holds the full name. The OCI annotation often holds only a tag, which is not
 * usable as a name.
 */
function annotatedName(annotations: Readonly<Record<string, unknown>>): string | undefined {
  const whole = annotations["io.containerd.image.name"];
  if (typeof whole === "string") return whole;
  const name = annotations["org.opencontainers.image.ref.name"];
  return typeof name === "string" && name.includes(":") ? name : undefined;
}
