// Lays out images for a backup: a hard link to each blob, and a catalog that lists them. Unchanged blobs are identical
// files in every backup, so the repository stores them once.

import { link, mkdir, statfs, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { removeTree } from "../../../native/index.ts";
import { checkSpace } from "../../../proto/base/disk-space.ts";
import { SwarmError, errorText, isSwarmError, notFound } from "../../../proto/base/errors.ts";
import type { BackupImage, ExportedImages } from "../../../proto/model/image/backup.ts";
import type { Descriptor } from "../content.ts";
import { digestHex, sha256, sha256Of } from "../image-config.ts";
import { parseManifest } from "../manifest.ts";
import { type ImageRoot, contentOf } from "../store/image-metadata.ts";
import type { ImageStorage } from "../store/image-storage.ts";
import { imagesByDigest } from "../store/naming.ts";
import { bytesOf } from "../transfer/fetch-image.ts";
import { cipherBlob, cipherOf, hiddenDigest } from "./cipher.ts";

/** The catalog is a JSON list of these. Later releases must be able to read it. */
export interface CatalogEntry extends Omit<BackupImage, "key"> {
  /** For project files: an EncryptedEntry in base64, which replaces this one. */
  readonly encrypted?: { readonly digest: string; readonly data: string };
  /** From the root document to the manifest of the platform that the node had unpacked. */
  readonly manifests: readonly Descriptor[];
  /** Every blob, of all platforms. Empty if the backup lacks the image, and only has its names. */
  readonly content: readonly Descriptor[];
}

export interface EncryptedEntry {
  readonly entry: CatalogEntry;
  /** Small blobs in base64, by digest. A project has many, and a restore runs restic for each file. */
  readonly inline: Readonly<Record<string, string>>;
}

interface Layout {
  readonly dir: string;
  readonly files: Set<string>;
  inlineBytesLeft: number;
}

const INLINE_BLOB_BYTES_MAX = 2 ** 17;
const INLINE_BYTES_MAX = 2 ** 23;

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
    const layout: Layout = { dir, files: new Set(), inlineBytesLeft: INLINE_BYTES_MAX };
    for (const { key, ...image } of images) {
      try {
        const entry = entryOf(storage, image);
        const stored = await addBlobs(storage, { entry, key, layout }, signal);
        missingArchitectures.set(image.digest, await architecturesWithout(storage, entry, signal));
        entries.push(stored);
      } catch (error) {
        signal.throwIfAborted();
        if (!isSwarmError(error)) throw error;
        failures.set(image.digest, errorText(error));
        if (image.isOptional !== true) entries.push({ ...image, manifests: [], content: [] });
      }
    }
    const bytes = Buffer.from(JSON.stringify(entries));
    const catalog = sha256(bytes);
    if (!layout.files.has(catalog)) await writeFile(join(dir, digestHex(catalog)), bytes, { mode: 0o600 });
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

/** Returns the entry as the catalog stores it. */
async function addBlobs(
  { content }: ImageStorage,
  { entry, key, layout }: Pick<BackupImage, "key"> & { readonly entry: CatalogEntry; readonly layout: Layout },
  signal: AbortSignal,
): Promise<CatalogEntry> {
  const { dir, files } = layout;
  const inline: Record<string, string> = {};
  const unpin = content.pin(entry.content.map(({ digest }) => digest));
  try {
    for (const { digest, sizeBytes } of entry.content) {
      const name = key === undefined ? digest : hiddenDigest({ digest, key });
      if (files.has(name)) continue;
      if ((await sha256Of(content.read(digest, { from: 0 }, signal))) !== digest)
        throw new SwarmError("Internal", "the leader's copy is damaged, and must be removed with 'tsswarm rmi'");
      if (key !== undefined && sizeBytes <= Math.min(INLINE_BLOB_BYTES_MAX, layout.inlineBytesLeft)) {
        layout.inlineBytesLeft -= sizeBytes;
        inline[digest] = Buffer.from(await bytesOf(content, digest, signal)).toString("base64");
        continue;
      }
      const path = join(dir, digestHex(name));
      if (key === undefined) await link(content.path(digest), path);
      else {
        checkSpace(await statfs(dir), { needBytes: sizeBytes, what: "an encrypted copy" });
        await writeFile(path, cipherBlob({ digest, key }, content.read(digest, { from: 0 }, signal)), { mode: 0o600 });
      }
      files.add(name);
    }
  } finally {
    unpin();
  }
  if (key === undefined) return entry;
  const plain = Buffer.from(JSON.stringify({ entry, inline } satisfies EncryptedEntry));
  const digest = sha256(plain);
  const data = cipherOf({ digest, key }).update(plain).toString("base64");
  return { ...entry, manifests: [], content: [], encrypted: { digest, data } };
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
