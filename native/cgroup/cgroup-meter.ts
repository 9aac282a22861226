// Reads the usage of one control group for who does so again and again, for every container. It leaves out the files that such a reader has
// no use for, and can keep the others open: opening costs four times as much as reading. An open file does not hinder a group's removal.

import { closeSync, openSync, readSync } from "node:fs";
import { readControl } from "./cgroup-files.ts";
import type { ControlReader } from "./cgroup-usage.ts";

/** Limits, peaks, failures, single CPUs and calls to disks: they read as 0. */
const LEFT_OUT: ReadonlySet<string> = new Set([
  ...["memory.limit_in_bytes", "memory.max_usage_in_bytes", "memory.failcnt", "cpuacct.usage_percpu"],
  ...["blkio.throttle.io_serviced_recursive", "memory.max", "memory.peak", "memory.events", "pids.max"],
]);
const BUFFER = Buffer.allocUnsafeSlow(16_384);

export const readBriefly: ControlReader = (dir, file) => (LEFT_OUT.has(file) ? undefined : readControl(dir, file));

/** As `readBriefly`, with seven descriptors at most. */
export class CgroupMeter {
  /** By the file's name. */
  readonly #open = new Map<string, number>();

  readonly read: ControlReader = (dir, file) => {
    if (LEFT_OUT.has(file)) return undefined;
    try {
      const fd = this.#open.get(file) ?? openSync(`${dir}/${file}`, "r");
      this.#open.set(file, fd);
      const length = readSync(fd, BUFFER, 0, BUFFER.length, 0);
      return length < BUFFER.length ? BUFFER.toString("latin1", 0, length).trimEnd() : readControl(dir, file);
    } catch {
      // The plain way tells a file that is gone from one that is refused.
      return readControl(dir, file);
    }
  };

  close(): void {
    for (const fd of this.#open.values()) closeSync(fd);
    this.#open.clear();
  }
}
