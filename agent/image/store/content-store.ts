// The content-addressed store for indexes, manifests, configs and compressed layers, exactly as they were received.
// `sha256/<hex>` is complete, verified and synced. `incoming/<hex>` is partial or not yet synced, so it is hashed again
// after a restart before it is used.

import { createHash } from "node:crypto";
import { mkdir, open, readdir, rename, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { CHUNK_BYTES } from "../../../native/index.ts";
import { abortable } from "../../../proto/base/abort.ts";
import { unlessMissing } from "../../../proto/base/disk.ts";
import { syncDirectory } from "../../../proto/base/durable.ts";
import { type SwarmError, notFound, unavailable, unlessCode } from "../../../proto/base/errors.ts";
import { KeyedLock } from "../../../proto/base/keyed-lock.ts";
import type { Descriptor } from "../content.ts";
import { digestHex, isSha256 } from "../image-config.ts";
import { type BlobFetchOptions, fetchBlob } from "../transfer/fetch-blob.ts";
import { IncomingBlob } from "./incoming-blob.ts";

const UNNAMED = "new-";

export type StoredBlob = Pick<Descriptor, "digest" | "sizeBytes">;

export class ContentStore {
  readonly #dir: string;
  readonly #lock = new KeyedLock();
  /** Sizes in bytes, by digest. */
  readonly #kept = new Map<string, number>();
  readonly #unsynced = new Map<string, number>();
  readonly #incoming = new Map<string, IncomingBlob>();
  readonly #pins = new Map<string, number>();
  #made = 0;

  constructor(options: { /** `<state>/images/content` */ readonly dir: string }) {
    this.#dir = options.dir;
  }

  async open(): Promise<void> {
    for (const dir of [this.#dir, join(this.#dir, "sha256"), join(this.#dir, "incoming")]) {
      await mkdir(dir, { recursive: true, mode: 0o700 });
    }
    for (const name of await readdir(join(this.#dir, "sha256"))) {
      const digest = `sha256:${name}`;
      if (isSha256(digest)) this.#kept.set(digest, (await stat(this.#keptPath(digest))).size);
    }
    for (const name of await readdir(join(this.#dir, "incoming"))) {
      if (name.startsWith(UNNAMED)) await rm(join(this.#dir, "incoming", name));
    }
  }

  /** Whether the complete blob is stored. */
  has(digest: string): boolean {
    return this.#kept.has(digest) || this.#unsynced.has(digest);
  }

  /** Returns 0 for a missing blob. */
  sizeBytes(digest: string): number {
    return this.#kept.get(digest) ?? this.#unsynced.get(digest) ?? 0;
  }

  /** Returns the path of a stored blob. It is valid as long as the blob is pinned. */
  path(digest: string): string {
    return this.#kept.has(digest) ? this.#keptPath(digest) : this.#incomingPath(digest);
  }

  /** Protects these blobs, present or future, from collect() until the returned function is called. */
  pin(digests: Iterable<string>): () => void {
    const pinned = [...digests];
    for (const digest of pinned) this.#pins.set(digest, (this.#pins.get(digest) ?? 0) + 1);
    return () => {
      for (const digest of pinned) {
        const left = (this.#pins.get(digest) ?? 0) - 1;
        if (left > 0) this.#pins.set(digest, left);
        else this.#pins.delete(digest);
      }
    };
  }

  /** Fetches any missing part of a blob. If another pull is already fetching it, waits for that pull. */
  async ensure(blob: Descriptor, fetching: BlobFetchOptions, signal: AbortSignal): Promise<void> {
    if (this.has(blob.digest)) return;
    const turn = this.#lock.run(blob.digest, async () => {
      signal.throwIfAborted();
      if (this.has(blob.digest)) return;
      const incoming = await IncomingBlob.open(this.#incomingPath(blob.digest), blob, signal);
      this.#incoming.set(blob.digest, incoming);
      try {
        await fetchBlob(incoming, fetching, signal);
        this.#unsynced.set(blob.digest, blob.sizeBytes);
      } finally {
        this.#incoming.delete(blob.digest);
        await incoming.close();
        if (incoming.length === 0 && blob.sizeBytes > 0) await rm(incoming.path, { force: true });
      }
    });
    await abortable(turn, signal);
  }

  /**
   * Stores locally created data, whose digest is known only at the end. Until an image references it, only a sweep
   * removes it.
   */
  async keep(stream: AsyncIterable<Uint8Array> | Iterable<Uint8Array>, signal: AbortSignal): Promise<StoredBlob> {
    const path = join(this.#dir, "incoming", `${UNNAMED}${++this.#made}`);
    const hash = createHash("sha256");
    let sizeBytes = 0;
    using held = new DisposableStack();
    const file = await open(path, "wx", 0o600);
    try {
      for await (const piece of stream) {
        signal.throwIfAborted();
        hash.update(piece);
        for (let done = 0; done < piece.length;) done += (await file.write(piece, done)).bytesWritten;
        sizeBytes += piece.length;
      }
      const digest = `sha256:${hash.digest("hex")}`;
      // Pin it until the caller knows the digest and can pin it itself.
      held.defer(this.pin([digest]));
      await this.#lock.run(digest, async () => {
        if (this.has(digest)) return;
        await rename(path, this.#incomingPath(digest));
        this.#unsynced.set(digest, sizeBytes);
      });
      return { digest, sizeBytes };
    } finally {
      await file.close();
      await rm(path, { force: true });
    }
  }

  /**
   * Streams a blob from an offset, even while it is being downloaded. Throws NotFound, or Unavailable if the download
   * stops.
   */
  async *read(digest: string, range: { readonly from: number }, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const incoming = this.#incoming.get(digest);
    if (incoming === undefined && !this.has(digest)) throw missingContent(digest);
    const file = await this.#open(digest);
    try {
      for (let at = range.from; ;) {
        signal.throwIfAborted();
        const buffer = Buffer.allocUnsafe(CHUNK_BYTES);
        const { bytesRead } = await file.read(buffer, 0, buffer.length, at);
        if (bytesRead > 0) {
          at += bytesRead;
          yield buffer.subarray(0, bytesRead);
        } else if (incoming === undefined || at >= incoming.blob.sizeBytes) {
          return;
        } else if (incoming.state === "coming") {
          await incoming.grownBeyond(at, signal);
        } else if (incoming.length <= at) {
          throw unavailable(`download of ${digest} stopped after ${at} bytes`);
        }
      }
    } finally {
      await file.close();
    }
  }

  /**
   * Marks blobs as durable, skipping pinned ones. Call it after a file system sync, with digests that were stored
   * before the sync.
   */
  async settle(digests: readonly string[]): Promise<void> {
    for (const digest of digests) {
      await this.#lock.run(digest, async () => {
        const size = this.#unsynced.get(digest);
        if (size === undefined || this.#pins.has(digest)) return;
        await rename(this.#incomingPath(digest), this.#keptPath(digest));
        this.#kept.set(digest, size);
        this.#unsynced.delete(digest);
      });
    }
    if (digests.length > 0) await syncDirectory(join(this.#dir, "sha256"));
  }

  /** Makes those of these pinned blobs that are stored survive a power failure, without a sync of the file system. */
  async sync(digests: Iterable<string>): Promise<void> {
    const unsynced = [...new Set(digests)].filter((digest) => this.#unsynced.has(digest));
    const syncFile = async (digest: string): Promise<void> => {
      await using file = await this.#open(digest);
      await file.sync();
    };
    if (unsynced.length > 0) await Promise.all([...unsynced.map(syncFile), syncDirectory(join(this.#dir, "incoming"))]);
  }

  /** The blobs that still need settle(). */
  get unsynced(): readonly string[] {
    return [...this.#unsynced.keys()];
  }

  /** Removes those of the blobs that are neither pinned nor referenced. Returns the bytes freed. */
  async remove(digests: Iterable<string>, isReferenced: (digest: string) => boolean): Promise<number> {
    let freed = 0;
    const isKept = (digest: string): boolean => this.#pins.has(digest) || isReferenced(digest);
    for (const digest of digests) {
      // Check before locking, because a download holds the lock until it completes.
      if (isKept(digest)) continue;
      freed += await this.#lock.run(digest, async () => {
        if (isKept(digest)) return 0;
        const size = this.sizeBytes(digest);
        const path = this.path(digest);
        this.#kept.delete(digest);
        this.#unsynced.delete(digest);
        await rm(path, { force: true });
        return size;
      });
    }
    return freed;
  }

  /** Like remove(), for all durable blobs. Partial downloads are left for the next pull to resume. */
  async collect(isReferenced: (digest: string) => boolean): Promise<void> {
    await this.remove(this.#kept.keys(), isReferenced);
  }

  /** Recovers blobs that a previous daemon had downloaded completely but not yet synced. */
  async recover(blobs: Iterable<Descriptor>, fetching: BlobFetchOptions, signal: AbortSignal): Promise<void> {
    const left = new Set(await readdir(join(this.#dir, "incoming")));
    for (const blob of blobs) {
      if (this.has(blob.digest) || !left.has(digestHex(blob.digest))) continue;
      // The blob is incomplete. The next pull resumes it.
      await this.ensure(blob, { ...fetching, origins: [] }, signal).catch(unlessCode("NotFound"));
    }
  }

  /** Removes abandoned downloads that were last written before `untilMs`. */
  async sweep(untilMs: number, isReferenced: (digest: string) => boolean): Promise<void> {
    for (const name of await readdir(join(this.#dir, "incoming"))) {
      const found = await stat(join(this.#dir, "incoming", name)).catch(() => undefined);
      if (found !== undefined && found.mtimeMs < untilMs) await this.remove([`sha256:${name}`], isReferenced);
    }
  }

  async #open(digest: string): Promise<Awaited<ReturnType<typeof open>>> {
    // The blob may move from one directory to the other in the meantime.
    for (const path of [this.path(digest), this.#keptPath(digest)]) {
      const file = await open(path, "r").catch(unlessMissing);
      if (file !== undefined) return file;
    }
    throw missingContent(digest);
  }

  #keptPath(digest: string): string {
    return join(this.#dir, "sha256", digestHex(digest));
  }

  #incomingPath(digest: string): string {
    return join(this.#dir, "incoming", digestHex(digest));
  }
}

export function missingContent(digest: string): SwarmError {
  return notFound(`content ${digest} not found on this node`);
}
