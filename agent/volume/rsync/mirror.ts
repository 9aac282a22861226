// A directory that rsync brings up to date in several passes. rsync compares only size and mtime, which misses many
// changes, so each pass first deletes the files whose inode or ctime at the source differs from the previous pass.
//
// Invariant: a file here that the stored manifest lists was read after the source was scanned and then synced. The sync
// write-protects mapped pages, so any later write changes the ctime.

import { createHash } from "node:crypto";
import { createWriteStream } from "node:fs";
import { mkdir, readFile, rename, rm, statfs } from "node:fs/promises";
import { join } from "node:path";
import { pipeline } from "node:stream/promises";
import { type TreeTotals, measureTree, pruneTree } from "../../../native/index.ts";
import { exhausted } from "../../../proto/base/errors.ts";
import { DATA } from "../record.ts";
import type { VolumeStaging } from "../types.ts";

const INCOMING = "incoming";
const PASSES_MAX = 5;
/** A pass this short needs no other. */
const SHORT_PASS_MS = 1_000;
/** Another pass is worthwhile only while each takes at most this share of the previous one. */
const SHRINKING = 0.7;

export type TreeSize = Omit<TreeTotals, "digest">;

/** Changes when this host reboots, which may lose writes that a manifest vouches for. */
export async function bootId(): Promise<string> {
  return (await readFile("/proc/sys/kernel/random/boot_id", "utf8")).trim();
}

export class Mirror {
  readonly data: string;
  readonly #manifests: string;

  /** `path` contains the data directory. */
  constructor(path: string) {
    this.data = join(path, DATA);
    this.#manifests = join(path, "manifests");
  }

  /** Stores the manifest of the next pass. */
  async receive(manifest: AsyncIterable<Buffer>): Promise<void> {
    await pipeline(manifest, createWriteStream(join(this.#manifests, INCOMING), { mode: 0o600 }));
  }

  async open(): Promise<void> {
    await mkdir(this.#manifests, { recursive: true, mode: 0o700 });
  }

  /** Deletes what may be outdated, and returns the size of the rest. Nothing is kept from another `source`. */
  async prune(
    { final, source }: { readonly source: string; readonly final: boolean },
    signal: AbortSignal,
  ): Promise<TreeSize> {
    const older = createHash("sha256")
      .update(`${await bootId()} ${source}`)
      .digest("hex");
    const kept = await pruneTree(this.data, { dir: this.#manifests, older, newer: INCOMING }, signal);
    // The source is not synced for a final pass, so its manifest vouches for nothing if the pass fails.
    if (!final) await rename(join(this.#manifests, INCOMING), join(this.#manifests, older));
    return kept;
  }

  /** Frees the space of all files. */
  async clear(signal: AbortSignal): Promise<void> {
    await this.close();
    await this.open();
    await pruneTree(this.data, { dir: this.#manifests, older: INCOMING, newer: INCOMING }, signal);
  }

  /** Leaves only the data. */
  async close(): Promise<void> {
    await rm(this.#manifests, { recursive: true, force: true });
  }

  /** Throws ResourceExhausted unless it can grow from `kept` to `wanted`. */
  async checkRoom(
    staging: Pick<VolumeStaging, "checkSpace">,
    { kept, wanted, what }: { readonly kept: TreeSize; readonly wanted: TreeSize; readonly what: string },
  ): Promise<void> {
    await staging.checkSpace(Math.max(0, wanted.allocatedBytes - kept.allocatedBytes), what);
    const { ffree, files } = await statfs(this.data);
    const needed = wanted.entries - kept.entries;
    // File systems without a fixed number of inodes report none.
    if (files > 0 && needed > ffree)
      throw exhausted(
        `${what} needs ${needed} inodes, but this node's disk has only ${ffree} free; delete some files there`,
      );
  }
}

/** Repeats a pass while that shortens the final one. */
export async function precopy(clock: { readonly monotonicMs: () => number }, pass: () => Promise<void>): Promise<void> {
  for (let count = 0, previousMs = Infinity; count < PASSES_MAX; count++) {
    const startMs = clock.monotonicMs();
    await pass();
    const tookMs = clock.monotonicMs() - startMs;
    if (tookMs <= SHORT_PASS_MS || tookMs > previousMs * SHRINKING) return;
    previousMs = tookMs;
  }
}

/** Whether nothing in `dir` was modified since it was scanned. */
export async function isUnchanged(dir: string, scanned: TreeTotals, signal: AbortSignal): Promise<boolean> {
  return (await measureTree(dir, signal)).digest === scanned.digest;
}
