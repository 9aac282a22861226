// Establishes that a registry serves an image to a caller. Nodes reuse whatever they have under a digest, so a registry
// that merely names the digest of a private image, or lists it in an index, must not count: each document down to the
// config is downloaded and hashed. layer-proofs.ts does the same for the layers.

import { readAtMost } from "../../../proto/base/bytes.ts";
import type { Platform } from "../../../proto/gen/specs.ts";
import { chooseImage } from "../choose-image.ts";
import type { Descriptor, ManifestBytes, Origin } from "../content.ts";
import { cached } from "../../../proto/base/cached.ts";
import { DOCUMENT_BYTES_MAX, invalidImage, sha256, parseImageDocument } from "../image-config.ts";
import { type Platform as ImagePlatform, platformText } from "../platform.ts";
import { platformsOf } from "../platforms.ts";
import type { ListedLayer } from "./layer-proofs.ts";

export interface Verification {
  /** The digest of the index or manifest. */
  readonly digest: string;
  readonly registry: Pick<Origin, "manifest" | "blob">;
  /** Every platform for which an image will be selected from it. */
  readonly targets: readonly ImagePlatform[];
  /** Limits the layers that are returned to these architectures, unless it is empty. */
  readonly architectures?: readonly string[];
}

/** Throws the registry's error, or InvalidArgument for content that does not match. */
export async function verifyServed(
  { architectures = [], digest, registry, targets }: Verification,
  signal: AbortSignal,
): Promise<{ readonly platforms: readonly Platform[]; readonly layers: readonly ListedLayer[] }> {
  const manifests = new Map<string, Promise<ManifestBytes>>();
  const manifest = (wanted: string): Promise<ManifestBytes> =>
    cached(manifests, wanted, async () => {
      const found = await registry.manifest(wanted, signal);
      checkDigest(found.bytes, wanted);
      return found;
    });
  const { bytes, mediaType } = await manifest(digest);
  const root = { digest, mediaType, sizeBytes: bytes.length };
  const configs = new Map<string, Uint8Array>();
  const layers: ListedLayer[] = [];
  for (const target of targets) {
    const chosen = await chooseImage(root, { ...target, isExact: false }, { get: (each) => manifest(each.digest) });
    if (chosen === undefined) continue;
    const config = configs.get(chosen.config.digest) ?? (await read(registry, chosen.config, signal));
    checkDigest(config, chosen.config.digest);
    configs.set(chosen.config.digest, config);
    if (architectures.length > 0 && !architectures.includes(target.architecture)) continue;
    const { diffIds } = parseImageDocument(config);
    if (diffIds.length !== chosen.layers.length)
      throw invalidImage("its manifest and its config list different layers");
    layers.push(...chosen.layers.map((blob, at) => ({ blob, diffId: diffIds[at] ?? "" })));
  }
  if (configs.size === 0) throw invalidImage(`it has no image for ${targets.map(platformText).join(" or ")}`);
  return {
    layers,
    platforms: await platformsOf(root, { manifest, blob: (...wanted) => registry.blob(...wanted) }, signal),
  };
}

async function read(registry: Verification["registry"], config: Descriptor, signal: AbortSignal): Promise<Uint8Array> {
  const bytes = await readAtMost(registry.blob(config, { from: 0 }, signal), DOCUMENT_BYTES_MAX);
  if (bytes === undefined) throw invalidImage(`its config is larger than ${DOCUMENT_BYTES_MAX} bytes`);
  return bytes;
}

function checkDigest(bytes: Uint8Array, digest: string): void {
  if (sha256(bytes) !== digest) throw invalidImage(`the content of ${digest} does not match its digest`);
}
