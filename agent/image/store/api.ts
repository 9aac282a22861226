// The request and result types for image store operations other than loading and listing.

import type { Labels } from "../../../proto/model/filters.ts";
import type { ImageReference } from "../../../proto/model/image/reference.ts";
import type { Descriptor, Origin } from "../content.ts";

export interface PullRequest {
  /** The name to store the image under. A reference with a digest is recorded as such and moves no tag. */
  readonly reference: ImageReference;
  /** The index or manifest that the reference resolves to. */
  readonly root: Descriptor;
  /** Tried in this order for whatever is still missing. */
  readonly origins: readonly Origin[];
  /** For example "linux/arm/v7". Defaults to this node's platform. */
  readonly platform?: string;
  /** Also fetch layers that are here only in unpacked form, so that this node can send the image to others. */
  readonly isReplica?: boolean;
  /** Another manager has a tag for this digest, so it becomes the digest of the image here too. */
  readonly isNamed?: boolean;
}

export interface FoundImage {
  /** The "sha256:<hex>" of the config. */
  readonly id: string;
  /** The "sha256:<hex>" of its index, or else of its manifest. "" if it was loaded before digests were recorded. */
  readonly digest: string;
  /**
   * "registry" if a registry resolved the name. "here" if it was loaded, imported, built or tagged on this node, or is
   * an ID.
   */
  readonly from: "registry" | "here";
  /** The image is for another platform, and a registry may have one for this node under the same digest. */
  readonly isForeign?: true;
  /** Set if a node built the image for a platform that this node cannot run, such as "linux/arm64". */
  readonly crossBuiltFor?: string;
}

/** A line of `docker history`. */
export interface HistoryLine {
  /** The image's ID on the first line, and empty on the others. */
  readonly id: string;
  /** 0 if unknown. */
  readonly createdAtMs: number;
  readonly createdBy: string;
  readonly comment: string;
  /** The unpacked size of the step's layer. */
  readonly sizeBytes: number;
}

export interface PruneOptions {
  /** Removes every image that no container uses, not only untagged ones. */
  readonly all: boolean;
  /** Only images created before this time. */
  readonly until?: number;
  /** Only images whose labels pass this test. */
  readonly matchesLabels?: (labels: Labels) => boolean;
}

export interface Pruned {
  /** The removed tags. */
  readonly untagged: readonly string[];
  /** Digests of images and layers. */
  readonly deleted: readonly string[];
  readonly freedBytes: number;
  /** One message for each image that was kept for the cluster's services. */
  readonly kept: readonly string[];
}

/** An image's disk usage, counting both its unpacked layers and its original blobs. */
export interface ImageUsage {
  readonly id: string;
  readonly sizeBytes: number;
  /** Bytes shared with other images. */
  readonly sharedBytes: number;
  /** Bytes freed by removing the image. */
  readonly uniqueBytes: number;
  readonly containers: number;
}

export interface StoreUsage {
  readonly images: readonly ImageUsage[];
  /** The total for all images, counting each layer once. */
  readonly sizeBytes: number;
  /** The space that `image prune --all` would free. */
  readonly reclaimableBytes: number;
}
