// Establishes that a registry serves an image to a caller. Nodes reuse whatever they have under a digest, so a registry
// that merely names the digest of a private image, or lists it in an index, must not count: each document down to the
// config is downloaded and hashed. Only the config reveals the digests that identify the unpacked layers.

import { readAtMost } from "../../../proto/base/bytes.ts";
import type { Platform } from "../../../proto/gen/specs.ts";
import { chooseImage } from "../choose-image.ts";
import type { Descriptor, ManifestBytes, Origin } from "../content.ts";
import { cached } from "../../../proto/base/cached.ts";
import { DOCUMENT_BYTES_MAX, invalidImage, sha256 } from "../image-config.ts";
import { type Platform as ImagePlatform, platformText } from "../platform.ts";
import { platformsOf } from "../platforms.ts";

export interface Verification {
  /** The digest of the index or manifest. */
  readonly digest: string;
  readonly registry: Pick<Origin, "manifest" | "blob">;
  /** Every platform for which an image will be selected from it. */
  readonly targets: readonly ImagePlatform[];
}

/** Returns the image's platforms. Throws the registry's error, or InvalidArgument for content that does not match. */
export async function verifyServed(
  { digest, registry, targets }: Verification,
  signal: AbortSignal,
): Promise<readonly Platform[]> {
  const manifests = new Map<string, Promise<ManifestBytes>>();
  const manifest = (wanted: string): Promise<ManifestBytes> =>
    cached(manifests, wanted, async () => {
      const found = await registry.manifest(wanted, signal);
      checkDigest(found.bytes, wanted);
      return found;
    });
  const { bytes, mediaType } = await manifest(digest);
  const root = { digest, mediaType, sizeBytes: bytes.length };
  const configs = new Map<string, Descriptor>();
  for (const target of targets) {
    const chosen = await chooseImage(root, { ...target, isExact: false }, { get: (each) => manifest(each.digest) });
    if (chosen !== undefined) configs.set(chosen.config.digest, chosen.config);
  }
  if (configs.size === 0) throw invalidImage(`it has no image for ${targets.map(platformText).join(" or ")}`);
  for (const config of configs.values()) checkDigest(await read(registry, config, signal), config.digest);
  return platformsOf(root, { manifest, blob: (...wanted) => registry.blob(...wanted) }, signal);
}

async function read(registry: Verification["registry"], config: Descriptor, signal: AbortSignal): Promise<Uint8Array> {
  const bytes = await readAtMost(registry.blob(config, { from: 0 }, signal), DOCUMENT_BYTES_MAX);
  if (bytes === undefined) throw invalidImage(`its config is larger than ${DOCUMENT_BYTES_MAX} bytes`);
  return bytes;
}

function checkDigest(bytes: Uint8Array, digest: string): void {
  if (sha256(bytes) !== digest) throw invalidImage(`the content of ${digest} does not match its digest`);
}
