// Lays out images for a backup: a hard link to each blob, and a catalog that lists them. Unchanged blobs are identical
// files in every backup, so the repository stores them once.

import { link, mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { removeTree } from "../../../native/index.ts";
import { SwarmError, errorText, isSwarmError, notFound } from "../../../proto/base/errors.ts";
import type { BackupImage, ExportedImages } from "../../../proto/model/image/backup.ts";
import type { Descriptor } from "../content.ts";
import { digestHex, sha256, sha256Of } from "../image-config.ts";
import { parseManifest } from "../manifest.ts";
import { type ImageRoot, contentOf } from "../store/image-metadata.ts";
import type { ImageStorage } from "../store/image-storage.ts";
import { imagesByDigest } from "../store/naming.ts";
import { bytesOf, checkSpace } from "../transfer/fetch-image.ts";
import { cipherBlob } from "./cipher.ts";

/** The catalog is a JSON list of these. Later releases must be able to read it. */
export interface CatalogEntry extends Omit<BackupImage, "key"> {
  readonly isEncrypted?: true;
  /** From the root document to the manifest of the platform that the node had unpacked. */
  readonly manifests: readonly Descriptor[];
  /** Every blob, of all platforms. Empty if the backup lacks the image, and only has its names. */
  readonly content: readonly Descriptor[];
}

export async function exportImages<T>(
  storage: ImageStorage,
  { images, use }: { readonly images: readonly BackupImage[]; readonly use: (exported: ExportedImages) => Promise<T> },
  signal: AbortSignal,
): Promise<T> {
  await storage.recovered(signal);
  const dir = storage.temporary();
  await mkdir(dir, { mode: 0o700 });
  try {
    const entries: CatalogEntry[] = [];
    const failures = new Map<string, string>();
    const missingArchitectures = new Map<string, readonly string[]>();
    const linked = new Set<string>();
    for (const { key, ...image } of images) {
      try {
        const entry = entryOf(storage, image);
        await linkBlobs(storage, { entry, dir, key, linked }, signal);
        missingArchitectures.set(image.digest, await architecturesWithout(storage, entry, signal));
        entries.push(key === undefined ? entry : { ...entry, isEncrypted: true });
      } catch (error) {
        signal.throwIfAborted();
        if (!isSwarmError(error)) throw error;
        failures.set(image.digest, errorText(error));
        if (image.isOptional !== true) entries.push({ ...image, manifests: [], content: [] });
      }
    }
    const bytes = Buffer.from(JSON.stringify(entries));
    const catalog = sha256(bytes);
    if (!linked.has(catalog)) await writeFile(join(dir, digestHex(catalog)), bytes, { mode: 0o600 });
    return await use({ dir, catalog, failures, missingArchitectures });
  } finally {
    await removeTree(dir);
  }
}

/** The forms of the image that are stored with all of their original content. */
export function completeRoots({ content, images }: ImageStorage, digest: string): readonly ImageRoot[] {
  return imagesByDigest(images, digest)
    .flatMap(({ roots }) => roots)
    .filter(({ manifests }) => manifests.some((manifest) => manifest.digest === digest))
    .filter((root) => contentOf(root).every((blob) => content.has(blob.digest)));
}

function entryOf(storage: ImageStorage, image: BackupImage): CatalogEntry {
  const roots = completeRoots(storage, image.digest);
  if (roots[0] === undefined) throw notFound("the leader does not have it");
  const content = new Map(roots.flatMap(contentOf).map((blob) => [blob.digest, blob]));
  return { ...image, manifests: roots[0].manifests, content: [...content.values()] };
}

async function linkBlobs(
  storage: ImageStorage,
  {
    dir,
    entry,
    key,
    linked,
  }: Pick<BackupImage, "key"> & { readonly entry: CatalogEntry; readonly dir: string; readonly linked: Set<string> },
  signal: AbortSignal,
): Promise<void> {
  const { content } = storage;
  const digests = entry.content.map(({ digest }) => digest).filter((digest) => !linked.has(digest));
  const unpin = content.pin(digests);
  try {
    for (const digest of digests) {
      if ((await sha256Of(content.read(digest, { from: 0 }, signal))) !== digest)
        throw new SwarmError("Internal", "the leader's copy is damaged, and must be removed with 'tsswarm rmi'");
      const path = join(dir, digestHex(digest));
      if (key === undefined) await link(content.path(digest), path);
      else {
        await checkSpace(dir, content.sizeBytes(digest));
        await writeFile(path, cipherBlob({ digest, key }, content.read(digest, { from: 0 }, signal)), { mode: 0o600 });
      }
      linked.add(digest);
    }
  } finally {
    unpin();
  }
}

async function architecturesWithout(
  storage: ImageStorage,
  entry: CatalogEntry,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const bytes = await bytesOf(storage.content, entry.digest, signal);
  const root = parseManifest({ mediaType: "", bytes }, (digest) => storage.content.sizeBytes(digest));
  return (root.kind === "index" ? root.entries : [])
    .filter(({ descriptor }) => !entry.content.some(({ digest }) => digest === descriptor.digest))
    .flatMap(({ platform }) => platform?.architecture ?? []);
}
