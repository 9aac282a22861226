// `docker save`: writes one tar that is both a docker-archive and an OCI layout. The same images yield the same bytes.
// Each blob is included once and unchanged, so loading the tar elsewhere preserves the digests.

import { SwarmError, notFound, unavailable } from "../../../proto/base/errors.ts";
import { memberBlocks, memberHeader, padToBlock, TAR_END } from "../../../proto/base/tar-blocks.ts";
import { fullReference, parseImageReference } from "../../../proto/model/image/reference.ts";
import type { Descriptor, OutgoingBlob } from "../content.ts";
import { digestHex } from "../image-config.ts";
import { contentOf } from "../store/image-metadata.ts";
import type { Images, StoredImage } from "../store/image-index.ts";
import { OCI_INDEX, isDocument } from "../manifest.ts";
import { requireImage } from "../store/naming.ts";
import { blobOf } from "../transfer/outgoing.ts";
import { sendable, type Sender } from "../transfer/sendable.ts";

interface Chosen {
  readonly image: StoredImage;
  readonly tags: readonly string[];
}

interface DatedBlob extends OutgoingBlob {
  readonly mtimeS: number;
}

export async function* saveImages(
  sender: Sender,
  refs: readonly string[],
  signal: AbortSignal,
): AsyncGenerator<Uint8Array> {
  const blobs = new Map<string, DatedBlob>();
  const index: object[] = [];
  const manifest: object[] = [];
  for (const { image, tags } of chosenOf(sender.storage.images, refs)) {
    const { root } = await sendable(sender, image, "archive", signal);
    const [top] = root.manifests;
    if (top === undefined) throw new SwarmError("Internal", "an image has no manifest");
    const createdS = Math.max(0, Math.floor(Date.parse(image.document.created) / 1000) || 0);
    for (const descriptor of contentOf(root)) {
      const blob = blobOf(sender, root, descriptor);
      if (blob === undefined)
        throw notFound(`content ${descriptor.digest} of image ${image.id} is missing: pull it again`);
      // As in Docker, configs and layers have the image's date, and manifests have none.
      blobs.set(descriptor.digest, { ...blob, mtimeS: isDocument(descriptor.mediaType) ? 0 : createdS });
    }
    const layers = root.layers.map(({ digest }) => pathOf(digest));
    manifest.push({ Config: pathOf(root.config.digest), RepoTags: tags.length === 0 ? null : tags, Layers: layers });
    for (const name of tags.length === 0 ? [undefined] : tags) index.push(entryOf(top, name));
  }
  const sorted = [...blobs].sort(([one], [other]) => (one < other ? -1 : 1));
  for (const [digest, blob] of sorted) yield* member(pathOf(digest), blob, signal);
  const json = (path: string, value: unknown): readonly Uint8Array[] =>
    memberBlocks({ path, data: Buffer.from(JSON.stringify(value)) });
  yield* json("index.json", { schemaVersion: 2, mediaType: OCI_INDEX, manifests: index });
  yield* json("manifest.json", manifest);
  yield* json("oci-layout", { imageLayoutVersion: "1.0.0" });
  yield TAR_END;
}

/** As in Docker, a name without a tag selects all of its tags. Each image is returned once. */
function chosenOf(images: Images, refs: readonly string[]): readonly Chosen[] {
  const chosen = new Map<string, Chosen>();
  for (const ref of refs) {
    for (const { image, tags } of ofRef(images, ref)) {
      const known = chosen.get(image.id)?.tags ?? [];
      chosen.set(image.id, { image, tags: [...new Set([...known, ...tags])].sort() });
    }
  }
  return [...chosen.values()].sort((one, other) => (one.image.id < other.image.id ? -1 : 1));
}

function ofRef(images: Images, ref: string): readonly Chosen[] {
  if (!/[:@]/.test(ref.slice(ref.lastIndexOf("/") + 1))) {
    const repository = (name: string): string => {
      const { domain, path } = parseImageReference(name);
      return `${domain}/${path}`;
    };
    const named = [...images.values()].flatMap((image) => {
      const tags = /^[0-9a-f]{64}$/.test(ref) ? [] : image.tags.filter((tag) => repository(tag) === repository(ref));
      return tags.length === 0 ? [] : [{ image, tags }];
    });
    if (named.length > 0) return named;
  }
  const found = requireImage(images, ref);
  return [{ image: found.image, tags: found.kind === "tag" ? [found.tag] : [] }];
}

function entryOf({ digest, mediaType, sizeBytes }: Descriptor, tag: string | undefined): object {
  if (tag === undefined) return { mediaType, digest, size: sizeBytes };
  const reference = parseImageReference(tag);
  const annotations = {
    "io.containerd.image.name": fullReference(reference),
    "org.opencontainers.image.ref.name": reference.tag,
  };
  return { mediaType, digest, size: sizeBytes, annotations };
}

async function* member(path: string, blob: DatedBlob, signal: AbortSignal): AsyncGenerator<Uint8Array> {
  const { digest, sizeBytes } = blob.descriptor;
  yield memberHeader({ path, size: sizeBytes, mtimeS: blob.mtimeS });
  let done = 0;
  for await (const piece of blob.read()) {
    signal.throwIfAborted();
    done += piece.length;
    yield piece;
  }
  if (done !== sizeBytes) throw unavailable(`${digest} ended after ${done} of ${sizeBytes} bytes`);
  yield padToBlock(Buffer.alloc(sizeBytes % 512)).subarray(sizeBytes % 512);
}

function pathOf(digest: string): string {
  return `blobs/sha256/${digestHex(digest)}`;
}
