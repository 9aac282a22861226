// Parses and validates manifests and indexes from registries, archives and other nodes. Pure.

import { TAR_LIMITS } from "../../native/index.ts";
import { invalidImage, isSha256, parseJson, record, text } from "./image-config.ts";
import type { Descriptor, ManifestBytes } from "./content.ts";
import type { Platform } from "./platform.ts";

export const OCI_INDEX = "application/vnd.oci.image.index.v1+json";
export const OCI_MANIFEST = "application/vnd.oci.image.manifest.v1+json";
export const DOCKER_INDEX = "application/vnd.docker.distribution.manifest.list.v2+json";
export const DOCKER_MANIFEST = "application/vnd.docker.distribution.manifest.v2+json";
const TYPES: readonly string[] = [OCI_INDEX, OCI_MANIFEST, DOCKER_INDEX, DOCKER_MANIFEST];

/** Whether the media type is that of an index or a manifest. */
export function isDocument(mediaType: string): boolean {
  return TYPES.includes(mediaType);
}

/** Infers the media type of a document that came without one, as in archives. */
export function mediaTypeOf(bytes: Uint8Array): string {
  const { mediaType, manifests } = record(parseJson(bytes, "its manifest"), "its manifest");
  if (typeof mediaType === "string" && isDocument(mediaType)) return mediaType;
  return manifests === undefined ? OCI_MANIFEST : OCI_INDEX;
}

export interface IndexEntry {
  readonly descriptor: Descriptor;
  readonly platform: Platform | undefined;
  readonly annotations: Readonly<Record<string, unknown>>;
}

export type Manifest =
  | { readonly kind: "index"; readonly entries: readonly IndexEntry[] }
  | { readonly kind: "image"; readonly config: Descriptor; readonly layers: readonly Descriptor[] }
  /** An artifact that is not an image, such as a signature, an attestation or a chart. */
  | { readonly kind: "other"; readonly what: string; readonly parts: readonly Descriptor[] };

const ENTRIES_MAX = 1_000;

/** Throws InvalidArgument. `sizeOf` supplies the size for archive descriptors that lack one. */
export function parseManifest(
  manifest: ManifestBytes,
  sizeOf: (digest: string) => number | undefined = () => undefined,
): Manifest {
  const document = record(parseJson(manifest.bytes, "its manifest"), "its manifest");
  if (document["schemaVersion"] === 1) {
    throw invalidImage(
      "it uses manifest schema 1 (Docker before 1.10), which is no longer supported: push it again with a current Docker",
    );
  }
  if (document["manifests"] !== undefined) return { kind: "index", entries: entriesOf(document["manifests"], sizeOf) };
  const config = descriptorOf(document["config"], sizeOf);
  const layers = list(document["layers"], '"layers" in its manifest').map((layer) => descriptorOf(layer, sizeOf));
  // Old Docker releases pushed configurations without a specific type.
  const isUntyped = config.mediaType === "" || config.mediaType === "application/octet-stream";
  if (!isUntyped && !/\.(?:image\.config|container\.image)\./.test(config.mediaType)) {
    return { kind: "other", what: config.mediaType, parts: [config, ...layers] };
  }
  const strange = layers.find(({ mediaType }) => mediaType !== "" && !/\.tar\b/.test(mediaType));
  if (strange !== undefined) return { kind: "other", what: strange.mediaType, parts: [config, ...layers] };
  return { kind: "image", config, layers };
}

/**
 * Parses the entries of an index or of an archive's index.json. Skips attestations and entries that are neither an
 * index nor a manifest.
 */
export function entriesOf(
  manifests: unknown,
  sizeOf: (digest: string) => number | undefined = () => undefined,
): readonly IndexEntry[] {
  return list(manifests, '"manifests" in its index')
    .map((item) => record(item, "an entry of its index"))
    .filter(({ mediaType }) => !mediaType || (typeof mediaType === "string" && isDocument(mediaType)))
    .map((entry) => ({
      descriptor: descriptorOf(entry, sizeOf),
      platform: entry["platform"] ? platformOf(record(entry["platform"], '"platform"')) : undefined,
      annotations: record(entry["annotations"] ?? {}, '"annotations"'),
    }))
    .filter(({ annotations, platform }) => {
      return annotations["vnd.docker.reference.type"] === undefined && platform?.os !== "unknown";
    });
}

/** Returns every descriptor that a document references, of any type. */
export function referencedDescriptors(
  manifest: ManifestBytes,
  sizeOf: (digest: string) => number | undefined,
): readonly Descriptor[] {
  const document = record(parseJson(manifest.bytes, "its manifest"), "its manifest");
  const { config, layers, manifests } = document;
  const parts = [
    ...(config === undefined ? [] : [config]),
    ...list(layers ?? [], '"layers"'),
    ...list(manifests ?? [], '"manifests"'),
  ];
  return parts.map((part) => descriptorOf(part, sizeOf));
}

function platformOf(platform: Readonly<Record<string, unknown>>): Platform {
  return {
    os: text(platform["os"] ?? "", '"os"'),
    architecture: text(platform["architecture"] ?? "", '"architecture"'),
    variant: text(platform["variant"] ?? "", '"variant"'),
  };
}

function descriptorOf(value: unknown, sizeOf: (digest: string) => number | undefined): Descriptor {
  const entry = record(value, "a descriptor");
  const { digest, urls } = entry;
  if (!isSha256(digest))
    throw invalidImage(`it references the invalid sha256 digest ${JSON.stringify(digest ?? "").slice(0, 100)}`);
  const sizeBytes = entry["size"] ?? sizeOf(digest);
  if (!Number.isSafeInteger(sizeBytes) || Number(sizeBytes) < 0)
    throw invalidImage(`it declares no valid size for ${digest}`);
  if (Number(sizeBytes) > TAR_LIMITS.archiveBytesMax) {
    throw invalidImage(`the declared size of ${digest} exceeds ${TAR_LIMITS.archiveBytesMax} bytes`);
  }
  return {
    mediaType: text(entry["mediaType"] ?? "", '"mediaType"'),
    digest,
    sizeBytes: Number(sizeBytes),
    ...(Array.isArray(urls) && urls.length > 0 ? { urls: urls.slice(0, 10).map((url) => text(url, '"urls"')) } : {}),
  };
}

function list(value: unknown, what: string): readonly unknown[] {
  if (!Array.isArray(value)) throw invalidImage(`${what} is not a list`);
  if (value.length > ENTRIES_MAX) throw invalidImage(`${what} has more than ${ENTRIES_MAX} entries`);
  return value;
}
