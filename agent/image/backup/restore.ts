// Loads the images of a backup. Only the catalog's digest is trusted, and everything else is verified from it.

import { errorText, isSwarmError, notFound } from "../../../proto/base/errors.ts";
import type { LoadedBackupImage } from "../../../proto/gen/local.ts";
import type { BackupSource } from "../../../proto/model/image/backup.ts";
import { type ChosenImage, type Document, chooseImage } from "../choose-image.ts";
import { DOCUMENT_BYTES_MAX, invalidImage, sha256 } from "../image-config.ts";
import { isDocument, parseManifest } from "../manifest.ts";
import { BUILD, type CleanupMark } from "../store/image-metadata.ts";
import { findImage, requireImage, withTags } from "../store/naming.ts";
import { localOrigin } from "../transfer/local-origin.ts";
import { ProgressFeed } from "../transfer/progress-feed.ts";
import type { Puller } from "../transfer/pull.ts";
import { type CatalogEntry, type EncryptedEntry, completeRoots } from "./export.ts";
import { cipherBlob, cipherOf, hiddenDigest } from "./cipher.ts";

const CATALOG_BYTES_MAX = 64 * 2 ** 20;

/** Fetches only what is missing, and moves no tag. One image's failure does not stop the others. */
export async function* restoreImages(
  puller: Puller,
  source: BackupSource,
  signal: AbortSignal,
): AsyncGenerator<LoadedBackupImage> {
  const { storage } = puller;
  await storage.recovered(signal);
  const catalog = await readVerified(source, source.catalog, CATALOG_BYTES_MAX);
  for (const entry of JSON.parse(catalog.toString()) as readonly CatalogEntry[]) {
    const { digest, name, tags } = entry;
    if (source.only?.includes(digest) === false) continue;
    let error = "";
    try {
      if (completeRoots(storage, digest).length === 0) await load(puller, decrypted(source, entry), signal);
      await storage.change((images) => {
        const free = tags.filter(({ tag }) => source.only === undefined && findImage(images, tag) === undefined);
        const tagStacks = Object.fromEntries(free.map(({ stacks, tag }) => [tag, stacks]));
        return withTags(images, requireImage(images, digest).image, Object.keys(tagStacks), {
          tagStacks,
          mark: markOf(entry),
        });
      });
    } catch (failure) {
      signal.throwIfAborted();
      if (!isSwarmError(failure)) throw failure;
      error = errorText(failure);
    }
    yield { name, error };
  }
}

function decrypted(
  source: BackupSource,
  stored: CatalogEntry,
): { readonly source: BackupSource; readonly entry: CatalogEntry } {
  const { encrypted } = stored;
  if (encrypted === undefined) return { source, entry: stored };
  const key = source.filesKey ?? "";
  const plain = cipherOf({ ...encrypted, key }).update(encrypted.data, "base64");
  if (sha256(plain) !== encrypted.digest) throw invalidImage("the backup's key does not match it");
  const { entry, inline } = JSON.parse(plain.toString()) as EncryptedEntry;
  async function* read(digest: string): AsyncGenerator<Uint8Array> {
    if (inline[digest] === undefined) yield* cipherBlob({ digest, key }, source.read(hiddenDigest({ digest, key })));
    else yield Buffer.from(inline[digest], "base64");
  }
  return { source: { ...source, read }, entry };
}

async function load(
  { hostPlatform, intake }: Puller,
  { entry, source }: { readonly source: BackupSource; readonly entry: CatalogEntry },
  signal: AbortSignal,
): Promise<void> {
  if (entry.content.length === 0) throw notFound("the backup lacks it, and it could not be read from an earlier one");
  const documents = new Map<string, Document & { readonly mediaType: string }>();
  for (const descriptor of [...entry.manifests, ...entry.content.filter(({ mediaType }) => isDocument(mediaType))]) {
    const { digest, mediaType } = descriptor;
    if (!documents.has(digest))
      documents.set(digest, { descriptor, mediaType, bytes: await readVerified(source, digest, DOCUMENT_BYTES_MAX) });
  }
  const sizeOf = (wanted: string): number | undefined =>
    entry.content.find(({ digest }) => digest === wanted)?.sizeBytes;
  const chain = entry.manifests.flatMap(({ digest }) => documents.get(digest) ?? []);
  const [root, last] = [chain[0], chain.at(-1)];
  const manifest = last && parseManifest(last, sizeOf);
  if (root === undefined || manifest?.kind !== "image") throw invalidImage("the backup lists no manifest for it");
  const native =
    root.descriptor.digest === entry.digest
      ? await chooseImage(root.descriptor, hostPlatform, {
          sizeOf,
          get: ({ digest }) => Promise.resolve(documents.get(digest)),
        })
      : undefined;
  // An image that this node cannot run is still served to the nodes that can.
  const chosen: ChosenImage = native ?? { ...manifest, documents: chain };
  const own = [...chosen.documents.map(({ descriptor }) => descriptor), chosen.config, ...chosen.layers];
  const beside = entry.content.filter((blob) => !own.some(({ digest }) => digest === blob.digest));
  const origins = [{ ...localOrigin(source.read), name: "the backup" }];
  await intake.arrive(
    {
      chosen,
      beside,
      origins,
      tags: [],
      from: "here",
      repositories: [],
      mark: markOf(entry),
      feed: new ProgressFeed(),
    },
    signal,
  );
}

function markOf({ isBuild }: CatalogEntry): CleanupMark | undefined {
  return isBuild === true ? BUILD : undefined;
}

async function readVerified({ read }: BackupSource, digest: string, bytesMax: number): Promise<Buffer> {
  const chunks: Uint8Array[] = [];
  let length = 0;
  for await (const chunk of read(digest)) {
    chunks.push(chunk);
    if ((length += chunk.length) > bytesMax) break;
  }
  const bytes = Buffer.concat(chunks);
  if (sha256(bytes) === digest) return bytes;
  throw invalidImage(`the content of ${digest} does not match its digest (from the backup)`);
}
