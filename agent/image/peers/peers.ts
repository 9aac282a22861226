// This node's role in peer-to-peer image distribution: finding sources for an image, and serving images to other nodes.

import { connect } from "node:net";
import type { Clock } from "../../../proto/base/clock.ts";
import { errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import type { BlobsService } from "../../../proto/gen/blobs.ts";
import type { Handlers } from "../../../proto/rpc/methods.ts";
import type { Origin } from "../content.ts";
import { BlobServer, type ContentSource } from "./blob-server.ts";
import { PeerOrigin } from "./peer-origin.ts";
import { ReadAuthorizer } from "./read-authorizer.ts";
import { FIRST_MESSAGE_TIMEOUT_MS, type BlobReaderOptions } from "./read-blob.ts";
import { TrackerClient, type TrackerClientOptions } from "./tracker-client.ts";

/** How long peers are skipped after none of several nodes responded. */
const SKIP_PEERS_MS = 60_000;

export interface ImagePeersOptions extends Pick<TrackerClientOptions, "inventory" | "tags"> {
  readonly held: ContentSource;
  /** The digests of this node's complete images. */
  readonly images: () => readonly string[];
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Returns whether a node behind NAT replied through the tunnel, or undefined if it is reached at its own address. */
type PingPeer = (nodeId: string, ms: number) => Promise<boolean> | undefined;

export class ImagePeers {
  /** The RPC handlers for other nodes. */
  readonly handlers: Handlers<BlobsService>;
  /** Exchanges image information with the leader. */
  readonly tracker: TrackerClient;
  readonly #options: ImagePeersOptions;
  #dial: BlobReaderOptions["dial"] | undefined;
  #ping: PingPeer | undefined;
  /** Peers are skipped until this monotonic time. */
  #aloneUntilMs = -Infinity;

  constructor(options: ImagePeersOptions) {
    const { clock, held } = options;
    const tracker = new TrackerClient(options);
    this.#options = options;
    this.tracker = tracker;
    const rights = new ReadAuthorizer({
      authorize: (nodeId, image, signal) => tracker.mayRead(nodeId, image, signal),
      clock,
    });
    this.handlers = new BlobServer({ held, rights, fetchOf: (image) => tracker.fetchOf(image), clock }).handlers;
  }

  /** Enables fetching from cluster nodes through `dial`, until the returned function is called. */
  join(dial: BlobReaderOptions["dial"], ping?: PingPeer): () => void {
    this.#dial = dial;
    this.#ping = ping;
    return () => {
      if (this.#dial === dial) this.#dial = undefined;
    };
  }

  /**
   * Lets other nodes read the image while it is being fetched. Call the returned function when the fetch ends or fails.
   */
  begin(image: string): () => void {
    return this.tracker.begin(image);
  }

  /** Returns why no other node can send an image that is being fetched, or "" if that is unknown. */
  whyNoSource(image: string): string {
    return this.tracker.whyNoSource(image);
  }

  natAdvice(image: string): string | undefined {
    return this.tracker.natAdvice(image);
  }

  /**
   * Returns the nodes that have or are fetching the image, as one origin. Empty if there are none or the leader is
   * unavailable.
   */
  async origins(image: string, signal: AbortSignal): Promise<readonly Origin[]> {
    const find = (failed: readonly string[], until: AbortSignal): ReturnType<TrackerClient["find"]> =>
      this.tracker.find(image, failed, until);
    const dial = this.#dial;
    const { clock, logger } = this.#options;
    if (dial === undefined || clock.monotonicMs() < this.#aloneUntilMs) return [];
    const onUnreachable = (): void => {
      this.#aloneUntilMs = clock.monotonicMs() + SKIP_PEERS_MS;
      logger.warn("other nodes do not respond on their image port: check whether a firewall blocks it");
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
              onUnreachable,
              probe: (addr, nodeId) =>
                this.#ping?.(nodeId, FIRST_MESSAGE_TIMEOUT_MS) ??
                probePort(addr, { clock, ms: FIRST_MESSAGE_TIMEOUT_MS }),
            }),
          ];
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      logger.debug("not fetching the image from other nodes", { image, reason: errorText(error) });
      return [];
    }
  }
}

/**
 * Probes a node's image port, so that a firewall that drops connections can be detected for many nodes at once. `addr`
 * is host:port. A refused connection also counts as a response, because it causes no delay.
 */
function probePort(addr: string, { clock, ms }: { readonly clock: Clock; readonly ms: number }): Promise<boolean> {
  const at = addr.lastIndexOf(":");
  return new Promise((resolve) => {
    const socket = connect({ host: addr.slice(0, at).replace(/^\[|\]$/g, ""), port: Number(addr.slice(at + 1)) });
    const end = (answers: boolean): void => {
      cancel();
      socket.destroy();
      resolve(answers);
    };
    const cancel = clock.after(ms, () => end(false));
    socket.once("connect", () => end(true));
    socket.once("error", () => end(true));
  });
}
