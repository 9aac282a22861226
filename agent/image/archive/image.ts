// An image in an archive, independent of the archive's format, and the archive as an origin of blobs.

import { notFound } from "../../../proto/base/errors.ts";
import { familiarReference, parseImageReference } from "../../../proto/model/image/reference.ts";
import type { Archive, ArchivePart } from "./archive.ts";
import type { ChosenImage } from "../choose-image.ts";
import type { Descriptor, ManifestBytes, Origin } from "../content.ts";
import { invalidImage, digestHex, sha256 } from "../image-config.ts";

export interface ArchiveImage {
  readonly chosen: ChosenImage;
  /** The archive's other content under the image's index: other platforms and attestations. */
  readonly beside: readonly Descriptor[];
  /** Names in familiar form: "web:1". */
  readonly tags: readonly string[];
}

const TAGS_MAX = 1_000;

/** Converts the image names in an archive to familiar form. Throws InvalidArgument. */
export function familiarTags(names: readonly string[]): readonly string[] {
  if (names.length > TAGS_MAX) throw invalidImage(`it has more than ${TAGS_MAX} tags`);
  const tags = names.map((name) => {
    const reference = parseImageReference(name);
    return familiarReference({ ...reference, digest: undefined, tag: reference.tag ?? "latest" });
  });
  return [...new Set(tags)];
}

/** Serves the archive's members by digest. */
export class ArchiveContent implements Origin {
  readonly name = "the archive";
  readonly repository = undefined;
  readonly archive: Archive;
  /** Members whose path in the archive is not their digest. */
  readonly #parts = new Map<string, ArchivePart>();

  constructor(archive: Archive) {
    this.archive = archive;
  }

  add(digest: string, part: ArchivePart): void {
    this.#parts.set(digest, part);
  }

  has(digest: string): boolean {
    return this.#parts.has(digest) || this.archive.has(blobPath(digest));
  }

  sizeOf(digest: string): number | undefined {
    return this.has(digest) ? this.#find(digest).length : undefined;
  }

  /** Rejects with InvalidArgument rather than NotFound, because the archive itself references the manifest. */
  async manifest(digest: string): Promise<ManifestBytes> {
    const bytes = await this.archive.readPart(this.#find(digest), digest);
    if (sha256(bytes) !== digest) throw invalidImage(`${blobPath(digest)} in the archive does not match its digest`);
    return { mediaType: "", bytes };
  }

  async *blob(blob: Descriptor, range: { readonly from: number }): AsyncGenerator<Uint8Array> {
    if (!this.has(blob.digest)) throw notFound(`blob ${blob.digest} not found in the archive`);
    const { offset, length } = this.#find(blob.digest);
    yield* this.archive.stream({ offset: offset + range.from, length: length - range.from });
  }

  #find(digest: string): ArchivePart {
    return this.#parts.get(digest) ?? this.archive.find(blobPath(digest));
  }
}

function blobPath(digest: string): string {
  return `blobs/sha256/${digestHex(digest)}`;
}
