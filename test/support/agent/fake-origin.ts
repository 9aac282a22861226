// An in-memory image origin (a registry or another node) that tests can fill with images and make misbehave.

import { createHash } from "node:crypto";
import { gzipSync } from "node:zlib";
import type { Descriptor, ManifestBytes, Origin } from "../../../agent/index.ts";
import { SwarmError } from "../../../proto/base/errors.ts";

export const OCI = {
  index: "application/vnd.oci.image.index.v1+json",
  manifest: "application/vnd.oci.image.manifest.v1+json",
  config: "application/vnd.oci.image.config.v1+json",
  layer: "application/vnd.oci.image.layer.v1.tar+gzip",
} as const;

export function digestOf(bytes: Uint8Array): string {
  return `sha256:${createHash("sha256").update(bytes).digest("hex")}`;
}

export class FakeOrigin implements Origin {
  readonly name: string;
  readonly repository: string | undefined;
  readonly blobs: Map<string, Uint8Array> = new Map();
  readonly types: Map<string, string> = new Map();
  /** The requests in order, such as "manifest sha256:..." and "blob sha256:... 100". */
  readonly asked: string[] = [];
  /** Overrides the bytes sent for a blob, starting at offset `from`. */
  readonly instead: Map<string, (from: number, signal: AbortSignal) => AsyncIterable<Uint8Array>> = new Map();
  readonly pieceBytes: number;

  constructor(
    options: { readonly name?: string; readonly repository?: string | undefined; readonly pieceBytes?: number } = {},
  ) {
    this.name = options.name ?? "registry.example";
    this.repository = "repository" in options ? options.repository : "registry.example/web";
    this.pieceBytes = options.pieceBytes ?? 65_536;
  }

  /** Stores a document or blob and returns its descriptor. */
  add(content: object, mediaType: string): Descriptor & { readonly size: number } {
    const bytes = content instanceof Uint8Array ? content : Buffer.from(JSON.stringify(content));
    const digest = digestOf(bytes);
    this.blobs.set(digest, bytes);
    this.types.set(digest, mediaType);
    return { mediaType, digest, sizeBytes: bytes.length, size: bytes.length };
  }

  /** Stores an image with these tar layers, compressed, and returns its manifest's descriptor. */
  image(
    layers: readonly Uint8Array[],
    more: { readonly architecture?: string; readonly config?: object } = {},
  ): Descriptor & { readonly size: number } {
    const config = this.add(
      {
        architecture: more.architecture ?? "amd64",
        os: "linux",
        config: more.config ?? {},
        rootfs: { type: "layers", diff_ids: layers.map(digestOf) },
      },
      OCI.config,
    );
    const described = layers.map((layer) => this.add(gzipSync(layer), OCI.layer));
    return this.add({ schemaVersion: 2, mediaType: OCI.manifest, config, layers: described }, OCI.manifest);
  }

  async manifest(digest: string): Promise<ManifestBytes> {
    this.asked.push(`manifest ${digest}`);
    return Promise.resolve({ mediaType: this.types.get(digest) ?? "", bytes: this.#get(digest) });
  }

  async *blob(
    { digest }: Descriptor,
    { from }: { readonly from: number },
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array> {
    this.asked.push(`blob ${digest} ${from}`);
    const instead = this.instead.get(digest);
    if (instead !== undefined) {
      yield* instead(from, signal);
      return;
    }
    const bytes = this.#get(digest);
    for (let at = from; at < bytes.length; at += this.pieceBytes) {
      yield await Promise.resolve(bytes.subarray(at, at + this.pieceBytes));
    }
  }

  #get(digest: string): Uint8Array {
    const bytes = this.blobs.get(digest);
    if (bytes === undefined) throw new SwarmError("NotFound", `${this.name} has no ${digest}`);
    return bytes;
  }
}
