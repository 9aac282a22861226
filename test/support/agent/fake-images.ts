// An image store and registries in memory, for lookups, pulls and pushes.

import assert from "node:assert/strict";
import type { Descriptor, Origin, OutgoingImage, Registries } from "../../../agent/image/content.ts";
import { sha256 } from "../../../agent/image/image-config.ts";
import type { ImageLookupOptions } from "../../../agent/image/lookup/lookup.ts";
import type { FoundImage } from "../../../agent/image/store/api.ts";
import type { TransfersOptions } from "../../../agent/image/transfer/transfers.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { Image, ImageProgress } from "../../../proto/gen/local.ts";
import { familiarReference } from "../../../proto/model/image/reference.ts";

const INDEX_TYPE = "application/vnd.oci.image.index.v1+json";

/** A registry that serves documents by digest. Every name resolves to the last document. */
export function registryOf(...documents: readonly object[]): Registries {
  const blobs = documents.map((document) => Buffer.from(JSON.stringify(document)));
  const bytesOf = (digest: string): Buffer => blobs.find((bytes) => sha256(bytes) === digest) ?? assert.fail(digest);
  const last = blobs.at(-1) ?? assert.fail("a registry has a document");
  const origin: Origin = {
    name: "docker.io",
    repository: "docker.io/library/web",
    manifest: (digest) => Promise.resolve({ mediaType: INDEX_TYPE, bytes: bytesOf(digest) }),
    // eslint-disable-next-line @typescript-eslint/require-await -- all of it is at hand
    blob: async function* ({ digest }) {
      yield bytesOf(digest);
    },
  };
  const root: Descriptor = { digest: sha256(last), mediaType: INDEX_TYPE, sizeBytes: last.length };
  return { ...SILENT, resolve: () => Promise.resolve(root), origin: () => origin };
}

const never = (): Promise<never> => new Promise(() => undefined);
export const SILENT: Registries = {
  resolve: (_reference, _login, until) =>
    new Promise((_resolve, reject) => until.addEventListener("abort", () => reject(until.reason as Error))),
  origin: () => assert.fail("nothing is asked of it"),
  tags: never,
  push: never,
  logIn: never,
};

/** A store with these images by name. A pull replaces the image of the same name. */
export function storeOf(
  held: Record<string, FoundImage & { readonly createdAtMs?: number }> = {},
  documents: readonly object[] = [],
): TransfersOptions["images"] & ImageLookupOptions["images"] {
  const kept = new Map(documents.map((document) => [sha256(JSON.stringify(document)), JSON.stringify(document)]));
  const images = new Map(Object.entries(held));
  const lookUp = (ref: string): (typeof held)[string] | undefined =>
    images.get(ref) ?? images.values().find(({ digest, id }) => ref === id || ref === digest);
  const found = (ref: string): (typeof held)[string] => {
    const image = lookUp(ref);
    if (image === undefined) throw new SwarmError("NotFound", `No such image: ${ref}`);
    return image;
  };
  return {
    find: (ref) => Promise.resolve(lookUp(ref)),
    inspect: (ref) =>
      Promise.resolve(
        Image.create({
          id: found(ref).id,
          createdAtMs: found(ref).createdAtMs ?? 0,
          architecture: "amd64",
          os: "linux",
        }),
      ),
    list: () => Promise.resolve([{ ...Image.create(), tags: [...images.keys()] }]),
    // eslint-disable-next-line @typescript-eslint/require-await -- there is nothing to fetch
    pull: async function* ({ reference, root }) {
      images.set(familiarReference(reference), { id: root.digest, digest: root.digest, from: "registry" });
      yield ImageProgress.create({ status: `Digest: ${root.digest}` });
    },
    pushed: (ref, _reference, digest) => {
      images.set(ref, { ...found(ref), digest, from: "registry" });
      return Promise.resolve();
    },
    manifest: (digest) => {
      const text = kept.get(digest);
      if (text === undefined) return Promise.reject(new SwarmError("NotFound", digest));
      return Promise.resolve({ mediaType: INDEX_TYPE, bytes: Buffer.from(text) });
    },
    blob: () => assert.fail("an index says enough"),
    outgoing: (ref) => Promise.resolve(outgoing(found(ref).digest)),
  };
}

function outgoing(digest: string): OutgoingImage {
  const blobOf = (name: string, mediaType: string): OutgoingImage["blobs"][number] => ({
    descriptor: { digest: sha256(name), mediaType, sizeBytes: 9 },
    repositories: [],
    read: () => assert.fail("nobody reads it"),
  });
  return {
    root: { digest, mediaType: INDEX_TYPE, sizeBytes: 500 },
    manifests: [],
    blobs: [
      blobOf("config", "application/vnd.oci.image.config.v1+json"),
      blobOf("layer", "application/vnd.oci.image.layer.v1.tar+gzip"),
    ],
    notes: ["Its layers are packed again."],
  };
}
