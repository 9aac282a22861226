// Fetches one image's manifests, config and compressed layers into the content store, several at a time, and unpacks
// each layer while later ones download. The caller adds the image to the index afterwards.

import { statfs } from "node:fs/promises";
import { abortable, childSignal } from "../../../proto/base/abort.ts";
import { assert } from "../../../proto/base/assert.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { Group } from "../../../proto/base/task-group.ts";
import type { Random } from "../../../proto/base/random.ts";
import { filesStackOf } from "../../../proto/model/image/project-files.ts";
import type { ChosenImage } from "../choose-image.ts";
import type { ContentStore } from "../store/content-store.ts";
import type { Descriptor, Origin } from "../content.ts";
import { invalidImage, chainIds, DOCUMENT_BYTES_MAX, type ImageDocument, parseImageDocument } from "../image-config.ts";
import { checkFilesSpace } from "../store/files-space.ts";
import type { LayerStore } from "../store/layer-store.ts";
import { localOrigin } from "./local-origin.ts";
import type { ProgressFeed } from "./progress-feed.ts";

/** Concurrent blob downloads per image, as in Docker. */
const FETCHES_MAX = 3;
const HEAD_START_MS = 100;
/** An image needs its compressed size, plus about twice that when unpacked. */
const ROOM_FACTOR = 3;
/** Limit on the progress lines for one layer's download. */
const STEPS = 100;

export interface FetchImageDeps {
  readonly content: ContentStore;
  readonly layers: LayerStore;
  readonly clock: Clock;
  readonly random: Random;
  /** The image store's directory. */
  readonly dir: string;
}

export interface FetchImageRequest {
  readonly chosen: ChosenImage;
  readonly origins: readonly Origin[];
  /** Fetches compressed layers even if they are already unpacked, because their origin will not be available later. */
  readonly isAll: boolean;
  readonly feed: ProgressFeed;
  readonly makeRoom: MakeRoom;
}

/** Tries to make this many bytes available. */
export type MakeRoom = (bytes: number, signal: AbortSignal) => Promise<void>;

export interface FetchedImage {
  readonly configBytes: Uint8Array;
  readonly document: ImageDocument;
}

/** The caller must pin all of the image's content. `pinLayers` is called as soon as the layers' IDs are known. */
export async function fetchImage(
  options: FetchImageDeps,
  taking: FetchImageRequest,
  pinLayers: (chain: readonly string[]) => void,
  signal: AbortSignal,
): Promise<FetchedImage> {
  const { chosen, feed } = taking;
  const { content, layers } = options;
  const fetching = { ...options, origins: taking.origins, onBytes: () => undefined };
  for (const document of chosen.documents) {
    const origins = [localOrigin(() => [document.bytes])];
    await content.ensure(document.descriptor, { ...fetching, origins }, signal);
  }
  if (chosen.config.sizeBytes > DOCUMENT_BYTES_MAX) {
    throw invalidImage(`its config is larger than ${DOCUMENT_BYTES_MAX} bytes`);
  }
  await content.ensure(chosen.config, fetching, signal);
  const configBytes = await bytesOf(content, chosen.config.digest, signal);
  const document = parseImageDocument(configBytes);
  if (document.diffIds.length !== chosen.layers.length) {
    throw invalidImage(`it has ${chosen.layers.length} layers, but its config lists ${document.diffIds.length}`);
  }
  const chain = chainIds(document.diffIds);
  pinLayers(chain);
  const isUnpacked = (index: number): boolean => layers.has(chain[index] ?? "");
  const missing = new Map(
    chosen.layers
      .filter(({ digest }, index) => !content.has(digest) && (taking.isAll || !isUnpacked(index)))
      .map((layer) => [layer.digest, layer]),
  );
  const neededBytes = [...missing.values()].reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  await taking.makeRoom(ROOM_FACTOR * neededBytes, signal);
  await checkSpace(options.dir, neededBytes);
  // A task may be tied to a node whose disk is nearly full, so its fetch is exempt.
  if (taking.isAll && filesStackOf(document) !== undefined && !isUnpacked(0))
    await checkFilesSpace(options.dir, [neededBytes]);
  for (const [index, { digest }] of chosen.layers.entries()) {
    feed.report({ layer: digest, status: isUnpacked(index) ? "Already exists" : "Pulling fs layer" });
  }
  const here = new Map([...missing.keys()].map((digest) => [digest, Promise.withResolvers<undefined>()]));
  const group = new Group(signal);
  const queue = [...missing.values()];
  for (let runner = 0; runner < Math.min(FETCHES_MAX, queue.length); runner++) {
    group.spawn(async (until) => {
      if (runner > 0) await headStart(here.get(chosen.layers[0]?.digest ?? "")?.promise, options.clock, until);
      for (let layer = queue.shift(); layer !== undefined; layer = queue.shift()) {
        await fetchLayer(layer, { content, fetching, feed }, until);
        here.get(layer.digest)?.resolve(undefined);
      }
    });
  }
  group.spawn(async (until) => {
    for (const [index, layer] of chosen.layers.entries()) {
      await abortable(here.get(layer.digest)?.promise ?? Promise.resolve(), until);
      const [chainId, diffId] = [chain[index], document.diffIds[index]];
      assert(chainId !== undefined && diffId !== undefined, "an image has one diff ID per layer");
      if (layers.has(chainId)) continue;
      feed.report({ layer: layer.digest, status: "Extracting", totalBytes: layer.sizeBytes });
      const source = { file: content.path(layer.digest), offset: 0, length: layer.sizeBytes };
      await layers.ensure({ chainId, diffId, source, below: chain.slice(0, index) }, until);
      feed.report({ layer: layer.digest, status: "Pull complete" });
    }
  });
  await group.join();
  signal.throwIfAborted();
  return { configBytes, document };
}

/** Waits briefly for the lowest layer. With a fast registry, that layer is then unpacked while the others download. */
async function headStart(lowest: Promise<undefined> | undefined, clock: Clock, signal: AbortSignal): Promise<void> {
  using wait = childSignal(signal);
  try {
    await Promise.race([lowest, clock.sleep(HEAD_START_MS, wait.signal)]);
  } finally {
    wait.abort();
  }
}

/** Fetches content that came with the image but is not part of it. */
export async function fetchRelated(
  options: FetchImageDeps,
  from: { readonly blobs: readonly Descriptor[]; readonly origins: readonly Origin[] },
  signal: AbortSignal,
): Promise<void> {
  const fetching = { ...options, origins: from.origins, onBytes: () => undefined };
  for (const blob of from.blobs) await options.content.ensure(blob, fetching, signal);
}

async function fetchLayer(
  layer: Descriptor,
  to: {
    readonly content: ContentStore;
    readonly fetching: Omit<Parameters<ContentStore["ensure"]>[1], "onBytes">;
    readonly feed: ProgressFeed;
  },
  signal: AbortSignal,
): Promise<void> {
  const step = Math.max(256 * 1024, layer.sizeBytes / STEPS);
  let reportedBytes = 0;
  const onBytes = (doneBytes: number): void => {
    if (doneBytes - reportedBytes < step) return;
    reportedBytes = doneBytes;
    to.feed.report({ layer: layer.digest, status: "Downloading", doneBytes, totalBytes: layer.sizeBytes });
  };
  await to.content.ensure(layer, { ...to.fetching, onBytes }, signal);
  to.feed.report({ layer: layer.digest, status: "Download complete" });
}

/** Fails before downloading if the declared sizes cannot fit, whether or not they are truthful. */
async function checkSpace(dir: string, neededBytes: number): Promise<void> {
  const { bavail, bsize } = await statfs(dir);
  if (neededBytes <= bavail * bsize) return;
  throw new SwarmError("ResourceExhausted", "the image is larger than the free disk space", {
    details: { errno: "ENOSPC" },
  });
}

export async function bytesOf(content: ContentStore, digest: string, signal: AbortSignal): Promise<Uint8Array> {
  return Buffer.concat(await Array.fromAsync(content.read(digest, { from: 0 }, signal)));
}
