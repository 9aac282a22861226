// What this node and the leader tell each other of images: the node what it has and what it is fetching, the leader where it gets more, and
// who may have some. Without a leader that answers, or with one that is too old for this, nodes go on without each other.

import { abortable, aborted, withDeadline } from "../../../proto/base/abort.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notice } from "../../../proto/base/notice.ts";
import type {
  HeldImage,
  ImageSource,
  ImageSourcesService,
  InventoryImage,
  InventoryTag,
  NeededImage,
  TagOnNode,
} from "../../../proto/gen/blobs.ts";
import type { Client } from "../../../proto/rpc/methods.ts";

export interface ImageNewsOptions {
  /** Digests of images that are whole here, those first that matter most. */
  readonly images: () => readonly string[];
  /** All images here, in a stable order; absent: none are reported. */
  readonly inventory?: () => readonly InventoryImage[];
  readonly tags?: () => readonly InventoryTag[];
  readonly clock: Clock;
  readonly logger: Logger;
}

/** Where other nodes get images from this one. */
export interface OwnGate {
  /** 0: nowhere. */
  readonly port: number;
  /** Why nowhere, as a sentence; empty: because nobody wants it. */
  readonly problem: string;
}

/** A container waits; but a leader that is busy spares a registry much. */
const ANSWER_MS = 4_000;
const RETRY_MS = 5_000;
/** Images that the leader is told of; it remembers no more. */
const IMAGES_MAX = 1_000;

type Told = Map<string, "whole" | "fetching">;

export class ImageNews {
  readonly #options: ImageNewsOptions;
  readonly #changed = new Notice();
  /** By digest: what stands for its fetch. */
  readonly #fetching = new Map<string, { unavailable: string }>();
  #gate: OwnGate = { port: 0, problem: "" };
  #client: Client<typeof ImageSourcesService> | undefined;
  /** What the leader knows; undefined: nothing, or not for sure. */
  #told: Told | undefined;
  /** The inventory that the leader has, as JSON. */
  #toldInventory = "";
  /** Settled while there is a session. */
  #session = Promise.withResolvers<undefined>();
  #isLeaderTooOld = false;

  constructor(options: ImageNewsOptions) {
    this.#options = options;
  }

  /** Images came or went. */
  changed(): void {
    this.#changed.raise();
  }

  set gate(gate: OwnGate) {
    this.#gate = gate;
    this.#told = undefined;
    this.changed();
  }

  /** Others may take the image from here while it still comes in, until the answer is called. The latest fetch of an image counts. */
  begin(digest: string): () => void {
    const fetch = { unavailable: "" };
    this.#fetching.set(digest, fetch);
    this.changed();
    return () => {
      if (this.#fetching.get(digest) !== fetch) return;
      this.#fetching.delete(digest);
      this.changed();
    };
  }

  /** Undefined: the image is not on its way here. */
  fetchOf(digest: string): object | undefined {
    return this.#fetching.get(digest);
  }

  /** Why the leader named no source for an image that is being fetched; empty: it did not say. */
  whyNoSource(digest: string): string {
    return this.#fetching.get(digest)?.unavailable ?? "";
  }

  /** Tells one leader, until the signal aborts. What goes wrong here ends no session. */
  async run(client: Client<typeof ImageSourcesService>, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    this.#client = client;
    this.#told = undefined;
    this.#isLeaderTooOld = false;
    this.#session.resolve(undefined);
    try {
      for (;;) {
        try {
          await this.#tell(client, signal);
          await this.#changed.wait(signal);
        } catch (error) {
          signal.throwIfAborted();
          if (!isSwarmError(error)) throw error;
          if (error.code === "FailedPrecondition") {
            logger.debug("the leader does not know who has which image", { error: errorText(error) });
            this.#isLeaderTooOld = true;
            await aborted(signal);
            signal.throwIfAborted();
          }
          logger.warn("the leader could not be told which images are here", { error: errorText(error) });
          this.#told = undefined;
          await clock.sleep(RETRY_MS, signal);
        }
      }
    } finally {
      if (this.#client === client) {
        this.#client = undefined;
        this.#session = Promise.withResolvers();
      }
    }
  }

  /** Nodes to get the image from, best first. Rejects where nobody can be asked. `failed`: ids of those that could not give it. */
  async find(digest: string, failed: readonly string[], signal: AbortSignal): Promise<readonly ImageSource[]> {
    const { sources, unavailable } = await this.#leader().find(
      { digest, failed: [...failed] },
      { signal, timeoutMs: ANSWER_MS },
    );
    const fetch = this.#fetching.get(digest);
    if (fetch !== undefined) fetch.unavailable = unavailable;
    // The leader counts this node among those that fetch it: it must hear of the end.
    this.#told?.set(digest, "fetching");
    this.changed();
    return sources;
  }

  /** Whether another node may have the image from this one. Rejects where nobody can be asked. */
  async mayRead(nodeId: string, digest: string, signal: AbortSignal): Promise<boolean> {
    const { allowed } = await this.#leader().mayRead({ digest, nodeId }, { signal, timeoutMs: ANSWER_MS });
    return allowed;
  }

  /** What the tag refers to on the other managers. Empty when there is no leader to ask, or it is too old to know. */
  async findTag(tag: string, signal: AbortSignal): Promise<readonly TagOnNode[]> {
    try {
      return (await this.#leader().findTag({ tag }, { signal, timeoutMs: ANSWER_MS })).found;
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      return [];
    }
  }

  /** Which of the images services need. Waits briefly for a session; rejects with FailedPrecondition if the leader is too old. */
  async needed(images: readonly HeldImage[], signal: AbortSignal): Promise<readonly NeededImage[]> {
    const wait = { clock: this.#options.clock, ms: ANSWER_MS, what: "connecting to a manager", parent: signal };
    await withDeadline(wait, (until) => abortable(this.#session.promise, until));
    const client = this.#client ?? this.#leader();
    const needs: NeededImage[] = [];
    for (let at = 0; at < images.length; at += IMAGES_MAX) {
      const request = { images: images.slice(at, at + IMAGES_MAX) };
      needs.push(...(await client.needed(request, { signal, timeoutMs: ANSWER_MS })).needs);
    }
    return needs;
  }

  #leader(): Client<typeof ImageSourcesService> {
    if (this.#client === undefined || this.#isLeaderTooOld)
      throw new SwarmError("Unavailable", "no leader says who has which image: this node has no session with one");
    return this.#client;
  }

  async #tell(client: Client<typeof ImageSourcesService>, signal: AbortSignal): Promise<void> {
    const before = this.#told;
    const now = this.#present();
    const fresh = [...now].filter(([digest, kind]) => before?.get(digest) !== kind);
    const has = fresh.filter(([, kind]) => kind === "whole").map(([digest]) => digest);
    const fetching = fresh.filter(([, kind]) => kind === "fetching").map(([digest]) => digest);
    const gone = [...(before?.keys() ?? [])].filter((digest) => !now.has(digest));
    const images = this.#options.inventory?.().slice(0, IMAGES_MAX);
    const tags = this.#options.tags?.().slice(0, IMAGES_MAX) ?? [];
    const json = JSON.stringify([images, tags]);
    const inventory =
      images !== undefined && (before === undefined || json !== this.#toldInventory) ? { images, tags } : undefined;
    if (before !== undefined && fresh.length + gone.length === 0 && inventory === undefined) return;
    // Those that are found from now on count as told.
    const told = before ?? new Map<string, "whole" | "fetching">();
    this.#told = told;
    const request = { ...this.#gate, complete: before === undefined, has, fetching, gone, inventory };
    await client.tell(request, { signal, timeoutMs: ANSWER_MS });
    this.#toldInventory = json;
    for (const digest of gone) told.delete(digest);
    for (const [digest, kind] of fresh) told.set(digest, kind);
  }

  #present(): Told {
    const present: Told = new Map();
    for (const digest of this.#options.images()) if (present.size < IMAGES_MAX) present.set(digest, "whole");
    for (const digest of this.#fetching.keys())
      if (!present.has(digest) && present.size < IMAGES_MAX) present.set(digest, "fetching");
    return present;
  }
}
