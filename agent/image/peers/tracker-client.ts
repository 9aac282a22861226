// Exchanges image information with the leader. The node reports which images it has and is fetching. The leader says
// where to get an image and who may read one. If the leader is unreachable, nodes work without peers.

import { abortable, withDeadline } from "../../../proto/base/abort.ts";
import { inBatches } from "../../../proto/base/arrays.ts";
import type { Clock } from "../../../proto/base/clock.ts";
import { SwarmError, errorText, isSwarmError } from "../../../proto/base/errors.ts";
import type { Logger } from "../../../proto/base/log.ts";
import { Notifier } from "../../../proto/base/notifier.ts";
import { retry } from "../../../proto/base/retry.ts";
import type {
  BuildsResponse,
  FindTagRequest,
  HeldImage,
  ImageSource,
  ImageSourcesService,
  InventoryImage,
  InventoryTag,
  NeededImage,
  TagOnNode,
} from "../../../proto/gen/blobs.ts";
import type { Client } from "../../../proto/rpc/methods.ts";

export interface TrackerClientOptions {
  /** The digests of this node's complete images, most important first. */
  readonly images: () => readonly string[];
  /** All of this node's images, in a stable order. If absent, none are reported. */
  readonly inventory?: () => readonly InventoryImage[];
  readonly tags?: () => readonly InventoryTag[];
  readonly clock: Clock;
  readonly logger: Logger;
}

/** The endpoint at which other nodes fetch images from this one. */
export interface BlobEndpoint {
  /** 0 if this node does not serve images. */
  readonly port: number;
  /** Why this node does not serve images. Empty if serving is disabled on purpose. */
  readonly problem: string;
}

/** A container is waiting, but giving a busy leader some time saves the registry a lot of traffic. */
const REPLY_TIMEOUT_MS = 4_000;
const RETRY_MS = 5_000;
const ELECTION_MS = 20_000;
const ELECTION_RETRY_MS = 500;
/** Limit on the images reported to the leader, which stores no more than this. */
const IMAGES_MAX = 1_000;

export type CallLeader = <T>(
  call: (
    leader: Client<typeof ImageSourcesService>,
    options: { readonly signal: AbortSignal; readonly timeoutMs: number },
  ) => Promise<T>,
  signal: AbortSignal,
) => Promise<T>;

type ReportedImages = Map<string, "whole" | "fetching">;

export class TrackerClient {
  readonly #options: TrackerClientOptions;
  readonly #changed = new Notifier();
  /** A token for each fetch in progress, by digest. */
  readonly #fetching = new Map<string, { unavailable: string; natAdvice?: string | undefined }>();
  #gate: BlobEndpoint = { port: 0, problem: "" };
  #client: Client<typeof ImageSourcesService> | undefined;
  /** The state last reported to the leader. Undefined if none was reported or it is uncertain. */
  #reported: ReportedImages | undefined;
  /** The inventory that the leader has, as JSON. */
  #reportedInventory = "";
  /** Resolved while there is a session. */
  #session = Promise.withResolvers<undefined>();

  constructor(options: TrackerClientOptions) {
    this.#options = options;
  }

  /** Call this when images are added or removed. */
  changed(): void {
    this.#changed.raise();
  }

  set gate(gate: BlobEndpoint) {
    this.#gate = gate;
    this.#reported = undefined;
    this.changed();
  }

  /**
   * Lets other nodes read the image while it is being fetched, until the returned function is called. Only an image's
   * latest fetch counts.
   */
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

  /** Returns undefined if the image is not being fetched. */
  fetchOf(digest: string): object | undefined {
    return this.#fetching.get(digest);
  }

  /** Returns the leader's advice if a source of an image that is being fetched is behind NAT, without a tunnel. */
  natAdvice(digest: string): string | undefined {
    return this.#fetching.get(digest)?.natAdvice;
  }

  /** Returns the leader's reason for naming no source for an image that is being fetched, or "" if it gave none. */
  whyNoSource(digest: string): string {
    return this.#fetching.get(digest)?.unavailable ?? "";
  }

  /** Reports to one leader until the signal aborts. Failures here do not end the session. */
  async run(client: Client<typeof ImageSourcesService>, signal: AbortSignal): Promise<void> {
    const { clock, logger } = this.#options;
    this.#client = client;
    this.#reported = undefined;
    this.#session.resolve(undefined);
    const retryIf = (error: unknown): boolean => isSwarmError(error);
    const onRetry = (error: unknown): void => {
      logger.warn("failed to report this node's images to the leader", { error: errorText(error) });
      this.#reported = undefined;
    };
    try {
      for (;;) {
        await retry({ clock, signal, delay: RETRY_MS, retryIf, onRetry }, () => this.#report(client, signal));
        await this.#changed.wait(signal);
      }
    } finally {
      if (this.#client === client) {
        this.#client = undefined;
        this.#session = Promise.withResolvers();
      }
    }
  }

  /**
   * Returns the nodes to fetch the image from, best first, excluding the IDs in `failed`. Rejects if the leader is
   * unavailable.
   */
  async find(digest: string, failed: readonly string[], signal: AbortSignal): Promise<readonly ImageSource[]> {
    const { sources, unavailable } = await this.#leader().find(
      { digest, failed: [...failed] },
      { signal, timeoutMs: REPLY_TIMEOUT_MS },
    );
    const fetch = this.#fetching.get(digest);
    if (fetch !== undefined) {
      fetch.unavailable = unavailable;
      fetch.natAdvice ??= sources.find((source) => source.natAdvice !== undefined)?.natAdvice;
    }
    // The leader now counts this node as fetching the image, so the end of the fetch must be reported.
    this.#reported?.set(digest, "fetching");
    this.changed();
    return sources;
  }

  /** Whether another node may read the image from this one. Rejects if the leader is unavailable. */
  async mayRead(nodeId: string, digest: string, signal: AbortSignal): Promise<boolean> {
    const { allowed } = await this.#leader().mayRead({ digest, nodeId }, { signal, timeoutMs: REPLY_TIMEOUT_MS });
    return allowed;
  }

  /** Returns what the tag refers to on the other managers. Empty if the leader is unavailable. */
  async findTag(
    tag: string,
    signal: AbortSignal,
    scope: Omit<FindTagRequest, "tag"> = {},
  ): Promise<readonly TagOnNode[]> {
    try {
      return (await this.#leader().findTag({ tag, ...scope }, { signal, timeoutMs: REPLY_TIMEOUT_MS })).found;
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      return [];
    }
  }

  /** Returns the images that services need. Waits briefly for a session. */
  async needed(images: readonly HeldImage[], signal: AbortSignal): Promise<readonly NeededImage[]> {
    const client = await this.#connected(signal);
    const needs: NeededImage[] = [];
    for (const batch of inBatches(images, IMAGES_MAX)) {
      const request = { images: batch };
      needs.push(...(await client.needed(request, { signal, timeoutMs: REPLY_TIMEOUT_MS })).needs);
    }
    return needs;
  }

  /** Returns undefined if there is no leader, or it does not know the call. */
  async builds(images: readonly HeldImage[], signal: AbortSignal): Promise<BuildsResponse | undefined> {
    try {
      return await this.#client?.builds({ images }, { signal, timeoutMs: REPLY_TIMEOUT_MS });
    } catch (error) {
      signal.throwIfAborted();
      if (!isSwarmError(error)) throw error;
      return undefined;
    }
  }

  /** Makes a call that is safe to repeat, and outlasts an election. */
  readonly callLeader: CallLeader = (call, signal) => {
    const { clock } = this.#options;
    const endMs = clock.monotonicMs() + ELECTION_MS;
    const isOutage = (error: unknown): boolean => isSwarmError(error, "Unavailable", "NotLeader", "DeadlineExceeded");
    const retryIf = (error: unknown): boolean => isOutage(error) && clock.monotonicMs() < endMs;
    return retry({ clock, signal, delay: ELECTION_RETRY_MS, retryIf }, async () =>
      call(await this.#connected(signal), { signal, timeoutMs: REPLY_TIMEOUT_MS }),
    ).catch((error: unknown) => {
      if (signal.aborted || !isOutage(error)) throw error;
      // With this code, a task retries its pull.
      throw new SwarmError("Unavailable", `this node cannot reach the cluster's leader: ${errorText(error)}`, {
        cause: error,
      });
    });
  };

  async #connected(signal: AbortSignal): Promise<Client<typeof ImageSourcesService>> {
    const wait = { clock: this.#options.clock, ms: REPLY_TIMEOUT_MS, what: "connecting to a manager", parent: signal };
    await withDeadline(wait, (until) => abortable(this.#session.promise, until));
    return this.#client ?? this.#leader();
  }

  #leader(): Client<typeof ImageSourcesService> {
    if (this.#client === undefined)
      throw new SwarmError("Unavailable", "cannot look up image locations: this node has no session with the leader");
    return this.#client;
  }

  async #report(client: Client<typeof ImageSourcesService>, signal: AbortSignal): Promise<void> {
    const before = this.#reported;
    const now = this.#present();
    const fresh = [...now].filter(([digest, kind]) => before?.get(digest) !== kind);
    const has = fresh.filter(([, kind]) => kind === "whole").map(([digest]) => digest);
    const fetching = fresh.filter(([, kind]) => kind === "fetching").map(([digest]) => digest);
    const gone = [...(before?.keys() ?? [])].filter((digest) => !now.has(digest));
    const images = this.#options.inventory?.().slice(0, IMAGES_MAX);
    const tags = this.#options.tags?.().slice(0, IMAGES_MAX) ?? [];
    const json = JSON.stringify([images, tags]);
    const inventory =
      images !== undefined && (before === undefined || json !== this.#reportedInventory) ? { images, tags } : undefined;
    if (before !== undefined && fresh.length + gone.length === 0 && inventory === undefined) return;
    // Fetches that find() registers from now on count as reported.
    const reported = before ?? new Map<string, "whole" | "fetching">();
    this.#reported = reported;
    const request = { ...this.#gate, complete: before === undefined, has, fetching, gone, inventory };
    await client.tell(request, { signal, timeoutMs: REPLY_TIMEOUT_MS });
    this.#reportedInventory = json;
    for (const digest of gone) reported.delete(digest);
    for (const [digest, kind] of fresh) reported.set(digest, kind);
  }

  #present(): ReportedImages {
    const present: ReportedImages = new Map();
    for (const digest of this.#options.images()) if (present.size < IMAGES_MAX) present.set(digest, "whole");
    for (const digest of this.#fetching.keys())
      if (!present.has(digest) && present.size < IMAGES_MAX) present.set(digest, "fetching");
    return present;
  }
}
