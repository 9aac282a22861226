// The types shared by the image store, the registry client and transfers between nodes: content, its origins and its
// destinations.

import type { ImageReference } from "../../proto/model/image/reference.ts";
import type { RegistryLogin } from "../../proto/gen/specs.ts";

export interface Descriptor {
  readonly mediaType: string;
  /** "sha256:<hex>" */
  readonly digest: string;
  readonly sizeBytes: number;
  /** The download URLs of a non-distributable layer. */
  readonly urls?: readonly string[];
}

/** A manifest or an index, exactly as it was received. */
export interface ManifestBytes {
  readonly mediaType: string;
  readonly bytes: Uint8Array;
}

/** A source of an image: a registry or another node. Its data is untrusted, so the receiver must verify digests. */
export interface Origin {
  /** The display name: "docker.io", "node w2". */
  readonly name: string;
  /** For example "docker.io/library/nginx". Undefined for nodes. */
  readonly repository: string | undefined;
  /** Rejects with NotFound if the origin does not have this digest. */
  manifest(digest: string, signal: AbortSignal): Promise<ManifestBytes>;
  /**
   * Streams a blob from offset `from`, in chunks that the caller owns. If the transfer is interrupted, it ends early or
   * throws Unavailable, and the caller requests the rest. Throws NotFound if the origin does not have the blob.
   */
  blob(blob: Descriptor, range: { readonly from: number }, signal: AbortSignal): AsyncIterable<Uint8Array>;
}

/** An image to be pushed or saved. All content is sent unchanged. */
export interface OutgoingImage {
  /** The document that the tag will point to: the last of `manifests`. */
  readonly root: Descriptor;
  /** Each manifest precedes any index that references it. */
  readonly manifests: readonly { readonly descriptor: Descriptor; readonly bytes: Uint8Array }[];
  /** Configs and layers, without duplicates. */
  readonly blobs: readonly OutgoingBlob[];
  /**
   * Notices to show the user first, such as that layers were repacked or that only one of several platforms is sent.
   */
  readonly notes?: readonly string[];
}

export interface OutgoingBlob {
  readonly descriptor: Descriptor;
  /**
   * Repositories known to have the blob ("docker.io/library/nginx"). One on the same registry allows a cross-repository
   * mount.
   */
  readonly repositories: readonly string[];
  /** Each call streams the blob from the start. */
  read(): AsyncIterable<Uint8Array>;
}

/** A progress update for one blob. */
export interface BlobProgress {
  readonly digest: string;
  /**
   * Docker's status texts: "Waiting", "Downloading", "Pushing", "Layer already exists", "Mounted from library/nginx",
   * "Pushed".
   */
  readonly status: string;
  readonly doneBytes: number;
  readonly totalBytes: number;
}

/** A node's access to registries. An undefined `login` means anonymous access. */
export interface Registries {
  /**
   * Resolves a reference by its digest if it has one, otherwise by its tag. Rejects with NotFound, PermissionDenied or
   * Unavailable, using the registry's message.
   */
  resolve(reference: ImageReference, login: RegistryLogin | undefined, signal: AbortSignal): Promise<Descriptor>;
  origin(reference: ImageReference, login: RegistryLogin | undefined): Origin;
  tags(reference: ImageReference, login: RegistryLogin | undefined, signal: AbortSignal): Promise<readonly string[]>;
  push(
    target: { readonly reference: ImageReference; readonly login: RegistryLogin | undefined },
    image: OutgoingImage,
    onProgress: (progress: BlobProgress) => void,
    signal: AbortSignal,
  ): Promise<Descriptor>;
  /**
   * Verifies credentials. Returns the identity token that the registry issues to replace the password, or "". Rejects
   * with Unauthenticated.
   */
  logIn(login: RegistryLogin, signal: AbortSignal): Promise<{ readonly identityToken: string }>;
}
