// Reads the usage of one control group for who does so again and again, for every container. It leaves out what such a reader has no use
// for, and can keep the files open: opening costs four times as much as reading. An open file does not hinder a group's removal.

import { closeSync, openSync, readSync } from "node:fs";
import { readControl } from "./cgroup-files.ts";
import type { ControlReader } from "./cgroup-usage.ts";

/** Limits, peaks, failures, single CPUs and calls to disks: they read as 0. */
const LEFT_OUT: ReadonlySet<string> = new Set([
  ...["memory.limit_in_bytes", "memory.max_usage_in_bytes", "memory.failcnt", "cpuacct.usage_percpu"],
  ...["blkio.throttle.io_serviced_recursive", "memory.max", "memory.peak", "memory.events", "pids.max"],
]);
/** Of some fifty in memory.stat, v1's and v2's. */
const MEMORY_LINES = /^(?:total_rss|total_cache|total_inactive_file|anon|file|inactive_file) .*/gm;
/** Well under a page: one read of a list in /proc ends with the last line that fits a page, which would look like the list's end. */
const BUFFER = Buffer.allocUnsafeSlow(3_072);

function briefly(read: ControlReader): ControlReader {
  return (dir, file) => {
    const text = LEFT_OUT.has(file) ? undefined : read(dir, file);
    return file === "memory.stat" ? text?.match(MEMORY_LINES)?.join("\n") : text;
  };
}

export const readBriefly: ControlReader = briefly(readControl);

/** The open files of one container. */
export class CgroupMeter {
  /** By the file's name. */
  readonly #open = new Map<string, number>();

  /** As `readBriefly`, with seven descriptors at most. */
  readonly read: ControlReader = briefly((dir, file) => this.tryRead(dir, file) ?? readControl(dir, file));

  /** Undefined for a file that is long or cannot be read. */
  tryRead(dir: string, file: string): string | undefined {
    try {
      const fd = this.#open.get(file) ?? openSync(`${dir}/${file}`, "r");
      this.#open.set(file, fd);
      const length = readSync(fd, BUFFER, 0, BUFFER.length, 0);
      return length < BUFFER.length ? BUFFER.toString("utf8", 0, length).trimEnd() : undefined;
    } catch {
      // The plain way tells a file that is gone from one that is refused.
      return undefined;
    }
  }

  close(): void {
    for (const fd of this.#open.values()) closeSync(fd);
    this.#open.clear();
  }
}
