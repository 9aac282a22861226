// Lists the images in an archive, from the manifest.json of `docker save` or the index.json of an OCI layout. If both
// exist, the first provides the tags, and the second the manifests and other platforms.

import { detectCompression } from "../../../native/index.ts";
import { invalid, unlessCode } from "../../../proto/base/errors.ts";
import { normalizeArchitecture } from "../../../proto/model/image/architecture.ts";
import { ArchiveContent, type ArchiveImage, familiarTags } from "./image.ts";
import type { Archive, ArchivePart } from "./archive.ts";
import type { ChosenImage } from "../choose-image.ts";
import type { Descriptor } from "../content.ts";
import {
  invalidImage,
  parseImageDocument,
  parseJson,
  record,
  sha256,
  sha256Of,
  strings,
  text,
} from "../image-config.ts";
import { DOCKER_MANIFEST } from "../manifest.ts";
import { relatedContent, ociImageOf, ociImages } from "./oci-layout.ts";
import type { TargetPlatform } from "../platform.ts";

const IMAGES_MAX = 1_000;

/** Returns the archive's images for one platform. Throws InvalidArgument if there are none or they are corrupt. */
export async function archiveImages(content: ArchiveContent, wanted: TargetPlatform): Promise<readonly ArchiveImage[]> {
  const { archive } = content;
  if (!archive.has("manifest.json")) {
    if (archive.has("index.json")) return ociImages(content, wanted);
    throw invalid(
      'not an image archive: it has neither manifest.json nor index.json; use "tsswarm image import" for a plain file system',
    );
  }
  const manifest = parseJson(await archive.read("manifest.json"), "manifest.json");
  if (!Array.isArray(manifest)) throw invalidImage("manifest.json is not a list");
  if (manifest.length > IMAGES_MAX) throw invalidImage(`manifest.json has more than ${IMAGES_MAX} entries`);
  const others = archive.has("index.json") ? await othersFor(content, wanted) : [];
  const images: ArchiveImage[] = [];
  for (const item of manifest) {
    const image = await dockerImage(content, record(item, "an entry of manifest.json"));
    if (isFor(image.architecture, wanted.architecture)) {
      images.push(image);
      continue;
    }
    const same = others.find(({ tags }) => tags.some((tag) => image.tags.includes(tag)));
    // A single image is unambiguous even without a tag.
    const other = same ?? (manifest.length === 1 && others.length === 1 ? others[0] : undefined);
    images.push(other === undefined ? image : { ...other, tags: image.tags });
  }
  return images;
}

/** An image that specifies no architecture is assumed to run anywhere. */
function isFor(image: string, machine: string): boolean {
  return image === "" || normalizeArchitecture(image) === normalizeArchitecture(machine);
}

/** Returns nothing if the archive has no image for this platform. The saved image is then loaded as it is. */
async function othersFor(content: ArchiveContent, wanted: TargetPlatform): Promise<readonly ArchiveImage[]> {
  return (await ociImages(content, wanted).catch(unlessCode("InvalidArgument"))) ?? [];
}

async function dockerImage(
  content: ArchiveContent,
  entry: Readonly<Record<string, unknown>>,
): Promise<ArchiveImage & { readonly architecture: string }> {
  const { archive } = content;
  const name = text(entry["Config"], '"Config" in manifest.json');
  const configBytes = await archive.read(name);
  const layers = strings(entry["Layers"] ?? [], '"Layers" in manifest.json').map((layer) => archive.find(layer));
  const tags = familiarTags(strings(entry["RepoTags"] ?? [], '"RepoTags" in manifest.json'));
  const { architecture, diffIds } = parseImageDocument(configBytes);
  if (diffIds.length !== layers.length) {
    throw invalidImage(`it has ${layers.length} layers, but its config lists ${diffIds.length}`);
  }
  const config = sha256(configBytes);
  const known = archive.has("index.json") ? await ociImageOf(content, config) : undefined;
  if (known !== undefined) return { chosen: known, beside: await relatedContent(content, known), tags, architecture };
  content.add(config, archive.find(name));
  const descriptors: Descriptor[] = [];
  for (const [index, part] of layers.entries()) {
    const layer = await layerOf(archive, part, diffIds[index] ?? "");
    content.add(layer.digest, part);
    descriptors.push(layer);
  }
  return {
    chosen: synthesizeManifest({ digest: config, sizeBytes: configBytes.length }, descriptors),
    beside: [],
    tags,
    architecture,
  };
}

async function layerOf(archive: Archive, part: ArchivePart, diffId: string): Promise<Descriptor> {
  const head: Uint8Array[] = [];
  for await (const piece of archive.stream({ ...part, length: Math.min(part.length, 6) })) head.push(piece);
  const mediaType = "application/vnd.docker.image.rootfs.diff.tar";
  // An uncompressed layer's digest is its diff ID, which is verified when the layer is stored.
  if (detectCompression(Buffer.concat(head)) === "none") return { mediaType, digest: diffId, sizeBytes: part.length };
  return { mediaType: `${mediaType}.gzip`, digest: await sha256Of(archive.stream(part)), sizeBytes: part.length };
}

/** Creates a manifest for an image that has none. The same config and layers always yield the same manifest. */
export function synthesizeManifest(
  config: Pick<Descriptor, "digest" | "sizeBytes">,
  layers: readonly Descriptor[],
): ChosenImage {
  const described = { mediaType: "application/vnd.docker.container.image.v1+json", ...config };
  const json = ({ mediaType, digest, sizeBytes }: Descriptor): object => ({ mediaType, size: sizeBytes, digest });
  const document = { schemaVersion: 2, mediaType: DOCKER_MANIFEST, config: json(described), layers: layers.map(json) };
  const bytes = Buffer.from(JSON.stringify(document));
  const descriptor = { mediaType: DOCKER_MANIFEST, digest: sha256(bytes), sizeBytes: bytes.length };
  return { documents: [{ descriptor, bytes }], config: described, layers };
}
