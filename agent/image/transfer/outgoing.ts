// Collects an image for a push: all manifests and blobs under its digest, or only this platform's image if the other
// platforms were never stored.

import { SwarmError, notFound } from "../../../proto/base/errors.ts";
import type { Descriptor, OutgoingImage, OutgoingBlob } from "../content.ts";
import { contentOf, type ImageRoot } from "../store/image-metadata.ts";
import { isDocument, referencedDescriptors } from "../manifest.ts";
import type { ImageMatch } from "../store/naming.ts";
import { originOf, sendable, type Sender } from "./sendable.ts";
import { bytesOf } from "./fetch-image.ts";

type Documents = Map<string, { readonly descriptor: Descriptor; readonly bytes: Uint8Array }>;

export async function prepareOutgoing(sender: Sender, found: ImageMatch, signal: AbortSignal): Promise<OutgoingImage> {
  const { notes, root } = await sendable(sender, found.image, "registry", signal);
  const top = root.manifests[0];
  const own = root.manifests.at(-1);
  if (top === undefined || own === undefined) throw new SwarmError("Internal", "an image has no manifest");
  const all = await everything(sender, { root, top }, signal);
  if (all !== undefined) return { root: top, ...all, notes };
  const alone = await everything(sender, { root, top: own }, signal);
  if (alone === undefined) throw notFound(`content of image ${found.image.id} is missing: pull or load it again`);
  const note = `Not all multiplatform-content is present and only the available single-platform image was pushed: ${top.digest} -> ${own.digest}`;
  return { root: own, ...alone, notes: [...notes, note] };
}

/** Collects everything under `top`, children first. Returns undefined if any of it was never stored. */
async function everything(
  sender: Sender,
  from: { readonly root: ImageRoot; readonly top: Descriptor },
  signal: AbortSignal,
): Promise<Pick<OutgoingImage, "manifests" | "blobs"> | undefined> {
  const { content } = sender.storage;
  const documents: Documents = new Map();
  const blobs = new Map<string, OutgoingBlob>();
  const visit = async (descriptor: Descriptor): Promise<boolean> => {
    if (documents.has(descriptor.digest) || blobs.has(descriptor.digest)) return true;
    if (!isDocument(descriptor.mediaType)) {
      const blob = blobOf(sender, from.root, descriptor);
      if (blob !== undefined) blobs.set(descriptor.digest, blob);
      return blob !== undefined;
    }
    if (!content.has(descriptor.digest)) return false;
    const bytes = await bytesOf(content, descriptor.digest, signal);
    const parts = referencedDescriptors({ mediaType: descriptor.mediaType, bytes }, (digest) =>
      content.sizeBytes(digest),
    );
    for (const part of parts) if (!(await visit(part))) return false;
    documents.set(descriptor.digest, { descriptor, bytes });
    return true;
  };
  return (await visit(from.top)) ? { manifests: [...documents.values()], blobs: [...blobs.values()] } : undefined;
}

/** Returns undefined if the blob is unavailable. A blob that was dropped to free space is refetched as it is read. */
export function blobOf(sender: Sender, root: ImageRoot, descriptor: Descriptor): OutgoingBlob | undefined {
  const { content, images } = sender.storage;
  const isHere = content.has(descriptor.digest);
  const isOwn = [...root.layers, root.config].some(({ digest }) => digest === descriptor.digest);
  const origin = isHere || !isOwn ? undefined : originOf(sender, root);
  if (!isHere && origin === undefined) return undefined;
  const never = new AbortController().signal;
  const roots = [...images.values()].flatMap((image) => image.roots);
  const having = roots.filter(
    (one) => one.isInRegistry && contentOf(one).some(({ digest }) => digest === descriptor.digest),
  );
  return {
    descriptor,
    repositories: [...new Set(having.flatMap(({ repositories }) => repositories))],
    read: () =>
      origin === undefined
        ? content.read(descriptor.digest, { from: 0 }, never)
        : origin.blob(descriptor, { from: 0 }, never),
  };
}
