// The handlers for the Local service's image calls, backed by this node's store and the registries. The Local server
// merges them with its own.

import { inChunks } from "../../proto/base/bytes.ts";
import { invalid } from "../../proto/base/errors.ts";
import {
  FilesUpload,
  ImageStep,
  type ImageUpload,
  type ImageUploadHeader,
  type LocalService,
} from "../../proto/gen/local.ts";
import { type Labels, compileFilters } from "../../proto/model/filters.ts";
import { labelFilters } from "../../proto/model/prune-filters.ts";
import type { Handlers } from "../../proto/rpc/methods.ts";
import type { ImageRunConfig } from "./image-config.ts";
import type { ImageStore } from "./store/image-store.ts";
import type { ImageLookup } from "./lookup/lookup.ts";
import type { RegistryClient } from "./registry/client.ts";
import type { Transfers } from "./transfer/transfers.ts";

export type ImageHandlers = Pick<
  Handlers<typeof LocalService>,
  | "loadImage"
  | "importImage"
  | "storeFiles"
  | "listImages"
  | "inspectImage"
  | "tagImage"
  | "removeImage"
  | "resolveImage"
  | "pullImage"
  | "pushImage"
  | "saveImages"
  | "imageHistory"
  | "pruneImages"
  | "checkLogin"
  | "searchImages"
>;

export interface ImageHandlerDeps {
  readonly images: ImageStore;
  readonly lookup: Pick<ImageLookup, "resolve">;
  readonly transfers: Transfers;
  readonly registries: Pick<RegistryClient, "logIn" | "search">;
}

/** Size limit for one chunk of an upload or a saved image. */
const CHUNK_BYTES_MAX = 256 * 1024;
const REFS_MAX = 1_000;
const TERM_LENGTH_MAX = 1_000;
const PRUNE_FILTERS = labelFilters<Labels>((labels) => labels);

/** `applyChanges` evaluates the Dockerfile instructions of `import --change`. It is passed in because the builder depends on this layer. */
export function createImageHandlers(
  { images, lookup, registries, transfers }: ImageHandlerDeps,
  applyChanges: (config: ImageRunConfig, changes: readonly string[]) => ImageRunConfig,
): ImageHandlers {
  return {
    loadImage: async function* (requests, { signal }) {
      const upload = await openUpload(requests);
      yield* images.load(upload.chunks, signal);
    },
    importImage: async function* (requests, { signal }) {
      const { header, chunks } = await openUpload(requests);
      yield* images.importTar({ ...header, config: applyChanges({}, header.changes) }, chunks, signal);
    },
    storeFiles: async function* (requests, { signal }) {
      const { header, chunks } = await openUpload(requests);
      yield { digest: await images.files.store(header.files ?? FilesUpload.create(), chunks, signal) };
    },
    listImages: async () => ({ images: await images.list() }),
    inspectImage: async ({ ref }) => ({ image: await images.inspect(ref) }),
    tagImage: async ({ ref, target }) => {
      await images.tag(ref, target);
      return {};
    },
    removeImage: ({ ref, force }, { signal }) => images.remove(ref, { force }, signal),
    resolveImage: (request, { signal }) => lookup.resolve(request, signal),
    pullImage: (request, { signal }) => transfers.pull(request, signal),
    pushImage: (request, { signal }) => transfers.push(request, signal),
    saveImages: async function* ({ refs }, { signal }) {
      if (refs.length === 0 || refs.length > REFS_MAX)
        throw invalid(`between 1 and ${REFS_MAX} images can be saved at once`);
      for await (const bytes of images.save(refs, signal))
        for (const chunk of inChunks(bytes, CHUNK_BYTES_MAX)) yield { chunk };
    },
    imageHistory: async ({ ref }) => {
      const lines = await images.history(ref);
      return { steps: lines.map(({ id, ...line }) => ImageStep.create({ ...line, imageId: id })) };
    },
    pruneImages: async ({ all, filters, untilMs }, { signal }) => {
      const matchesLabels = compileFilters(filters, PRUNE_FILTERS);
      const until = untilMs === 0 ? {} : { until: untilMs };
      const { deleted, freedBytes, kept, untagged } = await images.prune({ all, matchesLabels, ...until }, signal);
      return { deleted, kept, untagged, reclaimedBytes: freedBytes };
    },
    searchImages: async ({ limit, login, term }, { signal }) => {
      if (term === "" || term.length > TERM_LENGTH_MAX)
        throw invalid(`a search term must have 1 to ${TERM_LENGTH_MAX} characters`);
      return { repositories: await registries.search({ term, limit }, login, signal) };
    },
    checkLogin: ({ login }, { signal }) => {
      if (login === undefined) throw invalid("no credentials to check");
      return registries.logIn(login, signal);
    },
  };
}

/** Splits an upload into its leading header and the data after it. */
async function openUpload(
  requests: AsyncIterable<ImageUpload>,
): Promise<{ readonly header: ImageUploadHeader; readonly chunks: AsyncIterable<Uint8Array> }> {
  const iterator = requests[Symbol.asyncIterator]();
  const first = await iterator.next();
  if (first.done === true || first.value.part?.$case !== "header") {
    throw invalid("an upload must begin with a header");
  }
  return { header: first.value.part.value, chunks: chunksOf(iterator) };
}

async function* chunksOf(iterator: AsyncIterator<ImageUpload>): AsyncGenerator<Uint8Array> {
  try {
    for (;;) {
      const next = await iterator.next();
      if (next.done === true) return;
      const { part } = next.value;
      if (part?.$case !== "chunk") throw invalid("an upload must have only chunks after its header");
      if (part.value.length > CHUNK_BYTES_MAX) {
        throw invalid(`an upload chunk is larger than ${CHUNK_BYTES_MAX} bytes`);
      }
      yield part.value;
    }
  } finally {
    await iterator.return?.();
  }
}
