// A file that stores a build's incoming data, and fails before it fills the disk that the node's containers need.
// Blocking: runs in a Worker.

import { appendFileSync, mkdirSync, statfsSync } from "node:fs";
import { dirname } from "node:path";
import { blocking, collectChunks } from "../../../native/index.ts";
import { SwarmError } from "../../../proto/base/errors.ts";
import { because } from "../../../proto/base/reason.ts";
import type { Content } from "./content.ts";

const CHECK_BYTES = 32 * 1024 * 1024;
const FREE_BYTES_MIN = 256 * 1024 * 1024;

export class Spool {
  readonly holder: string;
  readonly #path: string;
  #size = 0;

  constructor(path: string) {
    this.#path = path;
    this.holder = blocking.toBytes(path);
  }

  get content(): Content {
    return { holder: this.holder, size: this.#size, extents: [{ position: 0, length: this.#size, offset: 0 }] };
  }

  /** Returns the offset at which the bytes were written. */
  append(bytes: Uint8Array): number {
    const offset = this.#size;
    if (offset === 0) mkdirSync(dirname(this.#path), { recursive: true, mode: 0o700 });
    appendFileSync(this.#path, bytes, { mode: 0o600 });
    this.#size += bytes.length;
    collectChunks(bytes.length);
    if ((offset % CHECK_BYTES) + bytes.length >= CHECK_BYTES) requireFreeSpace(dirname(this.#path), CHECK_BYTES);
    return offset;
  }
}

/** Throws ResourceExhausted. Small amounts always pass. */
export function requireFreeSpace(dir: string, bytes: number): void {
  if (bytes < CHECK_BYTES) return;
  mkdirSync(dir, { recursive: true, mode: 0o700 });
  const { bavail, bsize } = statfsSync(dir);
  if (bavail * bsize - bytes >= FREE_BYTES_MIN) return;
  throw new SwarmError(
    "ResourceExhausted",
    "no space left on device for this build's files: exclude some with .dockerignore, or run tsswarm builder prune",
    { reason: because("no-space") },
  );
}
