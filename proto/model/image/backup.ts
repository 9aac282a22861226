// What the leader needs from its node's image store to include images in a backup of the cluster's state.

import type { MissingImage } from "../../gen/backups.ts";
import type { LoadedBackupImage } from "../../gen/local.ts";
import type { OwnedTag } from "../users/images.ts";

export interface BackupImage {
  /** A backup without it is still complete. */
  readonly isOptional?: boolean;
  /** It was built for a deploy. */
  readonly isBuild?: boolean;
  /** "web:1@sha256:..." */
  readonly name: string;
  readonly digest: string;
  readonly tags: readonly Pick<OwnedTag, "stacks" | "tag">[];
  /** Encrypts the image's blobs. */
  readonly key?: string | undefined;
}

export interface ExportedImages {
  /** Holds one file for each blob, named after the hexadecimal part of its digest. */
  readonly dir: string;
  /** The digest of the blob that lists the images. */
  readonly catalog: string;
  /** Why images were left out, by digest. */
  readonly failures: ReadonlyMap<string, string>;
  /** The architectures that an included image lists but lacks, by digest. */
  readonly missingArchitectures: ReadonlyMap<string, readonly string[]>;
}

/** The images of one backup. */
export interface BackupSource {
  /** From the authenticated state. */
  readonly catalog: string;
  readonly filesKey?: string | undefined;
  readonly read: (digest: string) => AsyncIterable<Uint8Array>;
  readonly missingImages: readonly MissingImage[];
  /** Loads only the images with these digests, and no tags. */
  readonly only?: readonly string[];
}

export interface ImageArchives {
  /** Of the images that are stored in full. */
  digests(): readonly string[];
  save(refs: readonly string[], signal: AbortSignal): AsyncIterable<Uint8Array>;
  load(archive: AsyncIterable<Uint8Array>, signal: AbortSignal): AsyncIterable<unknown>;
}

export interface ImageExporter extends ImageArchives {
  restore(source: BackupSource, signal: AbortSignal): AsyncIterable<LoadedBackupImage>;
  /** The directory exists until `use` settles. */
  export<T>(
    images: readonly BackupImage[],
    use: (exported: ExportedImages) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T>;
}
