// Reads a cgroup's usage cheaply, for periodic sampling of every container. It skips files that sampling does not need
// and can keep files open, because an open costs four times as much as a read. Open files do not block cgroup removal.

import { closeSync, openSync, readSync } from "node:fs";
import { readControl } from "./files.ts";
import type { ControlReader } from "./usage.ts";

/** Limits, peaks, failure counts, per-CPU usage and I/O counts are skipped and read as 0. */
const SKIPPED_FILES: ReadonlySet<string> = new Set([
  "memory.limit_in_bytes",
  "memory.max_usage_in_bytes",
  "memory.failcnt",
  "cpuacct.usage_percpu",
  "blkio.throttle.io_serviced_recursive",
  "memory.max",
  "memory.peak",
  "memory.events",
  "pids.max",
  "pids.events",
]);
/** The v1 and v2 keys that are needed out of about fifty in memory.stat. */
const MEMORY_LINES = /^(?:total_rss|total_cache|total_inactive_file|anon|file|inactive_file) .*/gm;
/** Well under a page, because a read of a /proc list stops at the last line that fits in a page and looks like EOF. */
const BUFFER = Buffer.allocUnsafeSlow(3_072);

function essentialOnly(read: ControlReader): ControlReader {
  return (dir, file) => {
    const text = SKIPPED_FILES.has(file) ? undefined : read(dir, file);
    return file === "memory.stat" ? text?.match(MEMORY_LINES)?.join("\n") : text;
  };
}

/** Reads only the process limit and its counters. */
export const readPidsOnly: ControlReader = (dir, file) =>
  file.startsWith("pids.") ? readControl(dir, file) : undefined;

export const readEssentialStats: ControlReader = essentialOnly(readControl);

/** Caches the open cgroup files of one container. */
export class CgroupMeter {
  /** Keyed by file name. */
  readonly #open = new Map<string, number>();

  /** Like `readEssentialStats`, but keeps up to seven descriptors open. */
  readonly read: ControlReader = essentialOnly((dir, file) => this.tryRead(dir, file) ?? readControl(dir, file));

  /** Returns undefined if the file is too long for the buffer or cannot be read. */
  tryRead(dir: string, file: string): string | undefined {
    try {
      const fd = this.#open.get(file) ?? openSync(`${dir}/${file}`, "r");
      this.#open.set(file, fd);
      const length = readSync(fd, BUFFER, 0, BUFFER.length, 0);
      return length < BUFFER.length ? BUFFER.toString("utf8", 0, length).trimEnd() : undefined;
    } catch {
      // The fallback, readControl, distinguishes a missing file from a real error.
      return undefined;
    }
  }

  close(): void {
    for (const fd of this.#open.values()) closeSync(fd);
    this.#open.clear();
  }
}
