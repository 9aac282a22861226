// Builds small images in registry format: layers, configuration, manifest and an optional index. The test decides where
// to store the bytes.

import { createHash } from "node:crypto";
import { gzipSync } from "node:zlib";
import { writeTar } from "../../../deploy/packaging/demo-image/tar-writer.ts";

export const TYPES = {
  manifest: "application/vnd.oci.image.manifest.v1+json",
  index: "application/vnd.oci.image.index.v1+json",
  config: "application/vnd.oci.image.config.v1+json",
  layer: "application/vnd.oci.image.layer.v1.tar+gzip",
  dockerManifest: "application/vnd.docker.distribution.manifest.v2+json",
  dockerList: "application/vnd.docker.distribution.manifest.list.v2+json",
} as const;

export interface SamplePart {
  readonly mediaType: string;
  /** "sha256:<hex>" */
  readonly digest: string;
  readonly bytes: Buffer;
}

export interface SampleImage {
  /** The last of `manifests`. */
  readonly root: SamplePart;
  /** Each manifest comes before any that refers to it. */
  readonly manifests: readonly SamplePart[];
  /** The configuration, then the layers. */
  readonly blobs: readonly SamplePart[];
}

export interface SampleOptions {
  /** Uncompressed tar archives. Defaults to one layer with the file /etc/sample. */
  readonly layers?: readonly Buffer[];
  /** The content of /etc/sample in the default layer. */
  readonly content?: string | Buffer;
  /** `config` of the configuration: Cmd, Env, ... */
  readonly config?: object;
  readonly architecture?: string;
}

export function partOf(mediaType: string, bytes: Buffer): SamplePart {
  return { mediaType, digest: `sha256:${createHash("sha256").update(bytes).digest("hex")}`, bytes };
}

/** An image for one platform. */
export function sampleImage(options: SampleOptions = {}): SampleImage {
  const layers = options.layers ?? [
    writeTar([{ path: "etc/sample", data: Buffer.from((options.content ?? "sample") as string) }]),
  ];
  const architecture = options.architecture ?? (process.arch === "x64" ? "amd64" : process.arch);
  const config = partOf(
    TYPES.config,
    json({
      architecture,
      os: "linux",
      created: "2026-01-02T03:04:05Z",
      config: options.config ?? {},
      rootfs: { type: "layers", diff_ids: layers.map((layer) => partOf("", layer).digest) },
    }),
  );
  const packed = layers.map((layer) => partOf(TYPES.layer, gzipSync(layer, { level: 1 })));
  const root = partOf(
    TYPES.manifest,
    json({
      schemaVersion: 2,
      mediaType: TYPES.manifest,
      config: referenceTo(config),
      layers: packed.map(referenceTo),
    }),
  );
  return { root, manifests: [root], blobs: [config, ...packed] };
}

/** Builds a multi-platform index, taking each image's platform from its configuration. */
export function sampleIndex(images: readonly SampleImage[]): SampleImage {
  const entries = images.map((image) => {
    const { architecture, os } = JSON.parse(String(image.blobs[0]?.bytes)) as Record<string, string>;
    return { ...referenceTo(image.root), platform: { architecture, os } };
  });
  const root = partOf(TYPES.index, json({ schemaVersion: 2, mediaType: TYPES.index, manifests: entries }));
  return {
    root,
    manifests: [...images.flatMap((image) => image.manifests), root],
    blobs: images.flatMap((image) => image.blobs),
  };
}

export function referenceTo(part: SamplePart): { mediaType: string; digest: string; size: number } {
  return { mediaType: part.mediaType, digest: part.digest, size: part.bytes.length };
}

function json(value: object): Buffer {
  return Buffer.from(JSON.stringify(value));
}
