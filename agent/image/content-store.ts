// What images came as, byte for byte and by digest: indexes, manifests, configurations, compressed layers. `sha256/<hex>` is whole,
// right and on the disk; `incoming/<hex>` comes in, or is whole and not synced yet. What lies there after a restart is hashed anew
// before it counts.

import { createHash } from "node:crypto";
import { mkdir, open, readdir, rename, rm, stat } from "node:fs/promises";
import { join } from "node:path";
import { PIECE_BYTES } from "../../native/index.ts";
import { abortable } from "../../proto/base/abort.ts";
import { syncFolder } from "../../proto/base/durable.ts";
import { isSwarmError, SwarmError } from "../../proto/base/errors.ts";
import { KeyedLock } from "../../proto/base/keyed-lock.ts";
import type { Descriptor } from "./content.ts";
import { digestHex, isSha256 } from "./image-config.ts";
import { type Fetching, fetchBlob } from "./fetch-blob.ts";
import { IncomingBlob } from "./incoming-blob.ts";

const UNNAMED = "new-";

export type Made = Pick<Descriptor, "digest" | "sizeBytes">;

export class ContentStore {
  readonly #dir: string;
  readonly #lock = new KeyedLock();
  /** Lengths in bytes, by digest. */
  readonly #kept = new Map<string, number>();
  readonly #unsynced = new Map<string, number>();
  readonly #incoming = new Map<string, IncomingBlob>();
  readonly #pins = new Map<string, number>();
  #made = 0;

  constructor(options: { /** `<state>/images/content` */ readonly dir: string }) {
    this.#dir = options.dir;
  }

  async open(): Promise<void> {
    for (const folder of [this.#dir, join(this.#dir, "sha256"), join(this.#dir, "incoming")]) {
      await mkdir(folder, { recursive: true, mode: 0o700 });
    }
    for (const name of await readdir(join(this.#dir, "sha256"))) {
      const digest = `sha256:${name}`;
      if (isSha256(digest)) this.#kept.set(digest, (await stat(this.#keptPath(digest))).size);
    }
    for (const name of await readdir(join(this.#dir, "incoming"))) {
      if (name.startsWith(UNNAMED)) await rm(join(this.#dir, "incoming", name));
    }
  }

  /** Whether all of it is here. */
  has(digest: string): boolean {
    return this.#kept.has(digest) || this.#unsynced.has(digest);
  }

  /** 0 for what is not here. */
  sizeBytes(digest: string): number {
    return this.#kept.get(digest) ?? this.#unsynced.get(digest) ?? 0;
  }

  /** Where a blob that is here lies, as long as it is pinned. */
  path(digest: string): string {
    return this.#kept.has(digest) ? this.#keptPath(digest) : this.#incomingPath(digest);
  }

  /** Keeps these blobs, here or still to come, from collect() until the answer is called. */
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

  /** Makes sure that a blob is here: fetches what is missing of it, unless another pull is doing so; then waits for that. */
  async ensure(blob: Descriptor, fetching: Fetching, signal: AbortSignal): Promise<void> {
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

  /** Takes what is made here, whose digest is known at its end. Until an image refers to it, only a sweep takes it away. */
  async keep(stream: AsyncIterable<Uint8Array> | Iterable<Uint8Array>, signal: AbortSignal): Promise<Made> {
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
      // Until the caller knows the digest, and can pin it.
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

  /** The bytes from one on, also of a blob that is still coming in. Throws NotFound, and Unavailable when it stops coming. */
  async *read(digest: string, range: { readonly from: number }, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    const incoming = this.#incoming.get(digest);
    if (incoming === undefined && !this.has(digest)) throw missingContent(digest);
    const file = await this.#open(digest);
    try {
      for (let at = range.from; ;) {
        signal.throwIfAborted();
        const buffer = Buffer.allocUnsafe(PIECE_BYTES);
        const { bytesRead } = await file.read(buffer, 0, buffer.length, at);
        if (bytesRead > 0) {
          at += bytesRead;
          yield buffer.subarray(0, bytesRead);
        } else if (incoming === undefined || at >= incoming.blob.sizeBytes) {
          return;
        } else if (incoming.state === "coming") {
          await incoming.grownBeyond(at, signal);
        } else if (incoming.length <= at) {
          throw new SwarmError("Unavailable", `${digest} stopped coming in after ${at} bytes`);
        }
      }
    } finally {
      await file.close();
    }
  }

  /** To be called when the file system was synced: `digests`, which were here before that, count after a restart. Pinned ones stay as they are. */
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
    if (digests.length > 0) await syncFolder(join(this.#dir, "sha256"));
  }

  /** Blobs that settle() is still to be called for. */
  get unsynced(): readonly string[] {
    return [...this.#unsynced.keys()];
  }

  /** Takes away what there is of blobs that nobody pinned or refers to. Answers the bytes that this gives back. */
  async remove(digests: Iterable<string>, isReferenced: (digest: string) => boolean): Promise<number> {
    let freed = 0;
    const isKept = (digest: string): boolean => this.#pins.has(digest) || isReferenced(digest);
    for (const digest of digests) {
      // Who fetches it has the lock until all of it is here.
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

  /** The same for all that are on the disk for good. What a broken pull has left stays for the next one. */
  async collect(isReferenced: (digest: string) => boolean): Promise<void> {
    await this.remove(this.#kept.keys(), isReferenced);
  }

  /** Takes up what an earlier daemon had whole, but not on the disk for good when it ended. */
  async recover(blobs: Iterable<Descriptor>, fetching: Fetching, signal: AbortSignal): Promise<void> {
    const left = new Set(await readdir(join(this.#dir, "incoming")));
    for (const blob of blobs) {
      if (this.has(blob.digest) || !left.has(digestHex(blob.digest))) continue;
      try {
        await this.ensure(blob, { ...fetching, origins: [] }, signal);
      } catch (error) {
        // It is not whole: the next pull goes on from it.
        if (!isSwarmError(error, "NotFound")) throw error;
      }
    }
  }

  /** Removes what is left of pulls that nobody went on with, when it was last written before `untilMs`. */
  async sweep(untilMs: number, isReferenced: (digest: string) => boolean): Promise<void> {
    for (const name of await readdir(join(this.#dir, "incoming"))) {
      const found = await stat(join(this.#dir, "incoming", name)).catch(() => undefined);
      if (found !== undefined && found.mtimeMs < untilMs) await this.remove([`sha256:${name}`], isReferenced);
    }
  }

  async #open(digest: string): Promise<Awaited<ReturnType<typeof open>>> {
    // It may move from one folder to the other in between.
    for (const path of [this.path(digest), this.#keptPath(digest)]) {
      try {
        return await open(path, "r");
      } catch (error) {
        if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
      }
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
  return new SwarmError("NotFound", `This node has no content of digest ${digest}.`);
}
