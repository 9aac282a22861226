// A blob that is being downloaded: a file that is hashed as it grows and that others may read meanwhile. Data left by
// an earlier attempt or daemon is hashed again, and the download resumes after it.

import { createHash, type Hash } from "node:crypto";
import { type FileHandle, open } from "node:fs/promises";
import { collectChunks } from "../../../native/index.ts";
import { abortable } from "../../../proto/base/abort.ts";
import type { Descriptor } from "../content.ts";
import { invalidImage } from "../image-config.ts";

const READ_BYTES = 1024 * 1024;
/** Writes are batched up to this size, because each call has a fixed cost. */
const FLUSH_BYTES = 256 * 1024;

export class IncomingBlob {
  readonly path: string;
  readonly blob: Descriptor;
  readonly #file: FileHandle;
  #hash: Hash = createHash("sha256");
  #length = 0;
  /** Hashed but not yet written. */
  #held: Uint8Array[] = [];
  #heldBytes = 0;
  #flushing: Promise<void> = Promise.resolve();
  /** A reader is waiting for new data, so the next write must be flushed. */
  #isAwaited = false;
  /** Resolves when data is written or the download ends, and is then replaced. */
  #changed = Promise.withResolvers<undefined>();
  #state: "coming" | "whole" | "stopped" = "coming";

  private constructor(path: string, blob: Descriptor, file: FileHandle) {
    this.path = path;
    this.blob = blob;
    this.#file = file;
  }

  static async open(path: string, blob: Descriptor, signal: AbortSignal): Promise<IncomingBlob> {
    const incoming = new IncomingBlob(path, blob, await open(path, "a+", 0o600));
    try {
      await incoming.#resume(signal);
      return incoming;
    } catch (error) {
      await incoming.close();
      throw error;
    }
  }

  /** The number of bytes written to the file. */
  get length(): number {
    return this.#length;
  }

  get state(): "coming" | "whole" | "stopped" {
    return this.#state;
  }

  /**
   * Appends bytes, which the caller must not modify afterwards. flush() writes them to the file. Throws InvalidArgument
   * as soon as the blob exceeds its declared size.
   */
  async write(bytes: Uint8Array): Promise<void> {
    if (this.#length + this.#heldBytes + bytes.length > this.blob.sizeBytes) {
      throw invalidImage(`${this.blob.digest} is larger than its declared size of ${this.blob.sizeBytes} bytes`);
    }
    this.#hash.update(bytes);
    this.#held.push(bytes);
    this.#heldBytes += bytes.length;
    collectChunks(bytes.length);
    if (this.#heldBytes < FLUSH_BYTES && !this.#isAwaited) return;
    this.#isAwaited = false;
    await this.flush();
  }

  /** Flushes are serialized to keep the bytes in order. */
  flush(): Promise<void> {
    this.#flushing = this.#flushing.then(() => this.#writeHeld());
    return this.#flushing;
  }

  async #writeHeld(): Promise<void> {
    const held = this.#held;
    const wanted = this.#heldBytes;
    this.#held = [];
    this.#heldBytes = 0;
    if (wanted === 0) return;
    const { bytesWritten } = await this.#file.writev(held);
    if (bytesWritten < wanted) {
      // After a short write, writing the rest reveals the error.
      const rest = Buffer.concat(held).subarray(bytesWritten);
      for (let done = 0; done < rest.length;) done += (await this.#file.write(rest, done)).bytesWritten;
    }
    this.#length += wanted;
    this.#notify();
  }

  /** Discards all data. */
  async restart(): Promise<void> {
    this.#held = [];
    this.#heldBytes = 0;
    await this.#flushing;
    await this.#file.truncate(0);
    this.#hash = createHash("sha256");
    this.#length = 0;
  }

  /** Verifies the digest. Call it when all bytes have been written. */
  finish(): boolean {
    const isRight = `sha256:${this.#hash.digest("hex")}` === this.blob.digest;
    if (isRight) this.#state = "whole";
    this.#notify();
    return isRight;
  }

  /** Resolves when the file is longer than `length` or has stopped growing. */
  async grownBeyond(length: number, signal: AbortSignal): Promise<void> {
    while (this.#state === "coming" && this.#length <= length) {
      this.#isAwaited = true;
      if (this.#heldBytes > 0) await this.flush();
      else await abortable(this.#changed.promise, signal);
    }
  }

  /** Closes the file without removing it. */
  async close(): Promise<void> {
    if (this.#state === "coming") this.#state = "stopped";
    this.#notify();
    // A flush error has already been reported to the writer.
    await this.#flushing.catch(() => undefined);
    await this.#file.close();
  }

  #notify(): void {
    this.#changed.resolve(undefined);
    this.#changed = Promise.withResolvers<undefined>();
  }

  async #resume(signal: AbortSignal): Promise<void> {
    const { size } = await this.#file.stat();
    if (size > this.blob.sizeBytes) return this.restart();
    const buffer = Buffer.allocUnsafe(Math.min(READ_BYTES, Math.max(1, size)));
    while (this.#length < size) {
      signal.throwIfAborted();
      const { bytesRead } = await this.#file.read(buffer, 0, buffer.length, this.#length);
      if (bytesRead === 0) return;
      this.#hash.update(buffer.subarray(0, bytesRead));
      this.#length += bytesRead;
    }
  }
}
