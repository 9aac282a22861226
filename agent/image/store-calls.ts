// What others ask of the image store beyond loading and listing: the requests and the answers. Types only.

import type { ImageProgress } from "../../proto/gen/local.ts";
import type { Labels } from "../../proto/model/filters.ts";
import type { ImageReference } from "../../proto/model/image-reference.ts";
import type { Descriptor, ManifestBytes, Origin, Outgoing } from "./content.ts";

export interface PullRequest {
  /** The name that the image gets; one with a digest is kept as such, and no tag moves. */
  readonly reference: ImageReference;
  /** What the name stands for: an index or a manifest. */
  readonly root: Descriptor;
  /** Asked in this order, each for what is still missing. */
  readonly origins: readonly Origin[];
  /** "linux/arm/v7". Absent: this machine's. */
  readonly platform?: string;
  /** Also fetch layers that are here only in unpacked form, so that this node can send the image to others. */
  readonly isReplica?: boolean;
}

export interface FoundImage {
  /** "sha256:<hex>" of the configuration. */
  readonly id: string;
  /** "sha256:<hex>" of its index, or of its manifest where it has none; "": it was loaded before digests were kept. */
  readonly digest: string;
  /** Who says what the name means: a registry, or somebody who loaded, imported, built or tagged it here. Ids are "here". */
  readonly from: "registry" | "here";
  /** It is for another platform, and a registry may have one for this machine under the same digest. */
  readonly isForeign?: true;
}

/** A line of `docker history`, the newest first. */
export interface HistoryLine {
  /** Of the image itself, in the first line alone. */
  readonly id: string;
  /** 0: not said. */
  readonly createdAtMs: number;
  readonly createdBy: string;
  readonly comment: string;
  /** What its layer takes unpacked. */
  readonly sizeBytes: number;
}

export interface PruneOptions {
  /** Every image that no container uses; else those without a name alone. */
  readonly all: boolean;
  /** Made before this time only. */
  readonly until?: number;
  /** Only those whose labels pass this test. */
  readonly matchesLabels?: (labels: Labels) => boolean;
}

export interface Pruned {
  /** Names that are gone. */
  readonly untagged: readonly string[];
  /** Digests of images and layers. */
  readonly deleted: readonly string[];
  readonly freedBytes: number;
  /** One sentence for each image that was kept for the cluster's services. */
  readonly kept: readonly string[];
}

/** What an image takes of the disk, its layers unpacked and as they came. */
export interface ImageUsage {
  readonly id: string;
  readonly sizeBytes: number;
  /** In layers that other images have too. */
  readonly sharedBytes: number;
  /** What goes when the image goes. */
  readonly uniqueBytes: number;
  readonly containers: number;
}

export interface StoreUsage {
  readonly images: readonly ImageUsage[];
  /** Of all images, each layer once. */
  readonly sizeBytes: number;
  /** What `image prune --all` would give back. */
  readonly reclaimableBytes: number;
}

export interface ImageCalls {
  /** Each layer's steps in Docker's words, at last "Digest: sha256:...". The image is there when it ends. */
  pull(request: PullRequest, signal: AbortSignal): AsyncIterable<ImageProgress>;
  /** What a registry needs of it. Rejects with NotFound. */
  outgoing(ref: string, signal: AbortSignal): Promise<Outgoing>;
  /** A tar as `docker save` writes it, which is an OCI layout too. */
  save(refs: readonly string[], signal: AbortSignal): AsyncIterable<Uint8Array>;
  history(ref: string): Promise<readonly HistoryLine[]>;
  prune(options: PruneOptions, signal: AbortSignal): Promise<Pruned>;
  usage(): Promise<StoreUsage>;
  /** `ref`: a name, an id, or the digest of an index or manifest, alone or behind a name. */
  find(ref: string): Promise<FoundImage | undefined>;
  /** For other nodes. Rejects with NotFound. */
  manifest(digest: string): Promise<ManifestBytes>;
  /** For other nodes, from a byte on; follows one that is still coming in. Throws NotFound. */
  blob(digest: string, range: { readonly from: number }, signal: AbortSignal): AsyncIterable<Uint8Array>;
}
