// This node's part in giving images from node to node: where it gets one, and what it gives to others.

import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { BlobsService } from "../../../proto/gen/blobs.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import type { Origin } from "../content.ts";
import { BlobDoor, type HeldParts } from "./blob-door.ts";
import { ImageNews, type ImageNewsOptions } from "./image-news.ts";
import { knock } from "./knock.ts";
import { PeerOrigin } from "./peer-origin.ts";
import { ANSWER_MS, type PartReaderOptions } from "./read-part.ts";
import { Rights } from "./rights.ts";

/** How long nobody is asked after none of several nodes answered. */
const ALONE_MS = 60_000;

export interface ImagePeersOptions extends Pick<ImageNewsOptions, "inventory" | "tags"> {
  readonly held: HeldParts;
  /** Digests of images that are whole here. */
  readonly images: () => readonly string[];
  readonly clock: Clock;
  readonly logger: Logger;
}

export class ImagePeers {
  /** What other nodes call. */
  readonly handlers: Handlers<BlobsService>;
  /** What the leader is told, and says. */
  readonly news: ImageNews;
  readonly #options: ImagePeersOptions;
  #dial: PartReaderOptions["dial"] | undefined;
  /** Until then no node is asked. Monotonic. */
  #aloneUntilMs = -Infinity;

  constructor(options: ImagePeersOptions) {
    const { clock, held } = options;
    const news = new ImageNews(options);
    this.#options = options;
    this.news = news;
    const rights = new Rights({ ask: (nodeId, image, signal) => news.mayRead(nodeId, image, signal), clock });
    this.handlers = new BlobDoor({ held, rights, fetchOf: (image) => news.fetchOf(image), clock }).handlers;
  }

  /** This node is one of a cluster, and `dial` connects to another one of it, until the answer is called. */
  join(dial: PartReaderOptions["dial"]): () => void {
    this.#dial = dial;
    return () => {
      if (this.#dial === dial) this.#dial = undefined;
    };
  }

  /** The image is on its way here, and others may get it from here meanwhile, until the answer is called: also when it failed. */
  begin(image: string): () => void {
    return this.news.begin(image);
  }

  /** Why no other node can send an image that is being fetched; empty: not known. */
  whyNoSource(image: string): string {
    return this.news.whyNoSource(image);
  }

  /** The nodes that have the image or are fetching it, as one origin; none where the registry has to give it, or nobody can say. */
  async origins(image: string, signal: AbortSignal): Promise<readonly Origin[]> {
    const find = (failed: readonly string[], until: AbortSignal): ReturnType<ImageNews["find"]> =>
      this.news.find(image, failed, until);
    const dial = this.#dial;
    const { clock, logger } = this.#options;
    if (dial === undefined || clock.monotonicMs() < this.#aloneUntilMs) return [];
    const onSilence = (): void => {
      this.#aloneUntilMs = clock.monotonicMs() + ALONE_MS;
      logger.warn("other nodes do not answer where they give images: does a firewall close that port?");
    };
    try {
      const sources = await find([], signal);
      return sources.length === 0
        ? []
        : [
            new PeerOrigin({
              clock,
              dial,
              image,
              sources,
              find,
              onSilence,
              knock: (addr) => knock(addr, { clock, ms: ANSWER_MS }),
            }),
          ];
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      logger.debug("no other node is asked for an image", { image, reason: errorText(error) });
      return [];
    }
  }
}
