// Returns unused memory to the kernel after a burst of work. V8 pools the pages of a shrunken young generation until
// its memory reducer runs, which the daemon's periodic checks postpone, and malloc trims only the top of its heap.

import { getHeapStatistics, setFlagsFromString } from "node:v8";
import type { Clock } from "../proto/base/clock.ts";
import { libc } from "./ffi.ts";
import { collectGarbage } from "./gc.ts";

const CHECK_MS = 10_000;
/** A thread is idle if it used at most this much CPU time between two checks. */
const IDLE_CPU_MS_MAX = 300;
/** The same for a thread that is not paused. A leader sends ten heartbeats a second even when it is idle. */
const QUIET_CPU_MS_MAX = 1_000;
/** More than the young generation of an idle thread varies by. */
const GROWTH_BYTES_MIN = 8 * 1024 * 1024;
/** A collection blocks the thread for about 2 ms per MiB, so larger heaps are left to V8. */
const HEAP_BYTES_MAX = 48 * 1024 * 1024;
/** The end of an incremental collection and trimming also block, but much more briefly. */
const INCREMENTAL_HEAP_BYTES_MAX = 256 * 1024 * 1024;
/** The memory reducer decides every 8 seconds, and then collects up to three times. */
const SAVING_CHECKS = 2;

export interface ThreadMemory {
  usage(): { readonly cpuMs: number; readonly heapBytes: number; readonly processBytes: number };
  /** Collects garbage in one pause. */
  collect(): void;
  /** While this is on, V8's memory reducer does not wait for less activity. It collects incrementally. */
  save(isOn: boolean): void;
  trim(): void;
}

const trim = libc<(keepBytes: number) => number>("int malloc_trim(size_t pad)");

export const threadMemory: ThreadMemory = {
  usage() {
    const { system, user } = process.threadCpuUsage();
    const heapBytes = getHeapStatistics().used_heap_size;
    return { cpuMs: (system + user) / 1000, heapBytes, processBytes: process.memoryUsage.rss() };
  },
  // Only this flavor compacts the heap and frees the pooled pages.
  collect: () => collectGarbage({ type: "major", flavor: "last-resort" }),
  save: (isOn) => setFlagsFromString(isOn ? "--memory-saver-mode" : "--no-memory-saver-mode"),
  trim: () => void trim(0),
};

export interface IdleMemoryOptions {
  readonly clock: Clock;
  readonly memory: ThreadMemory;
  /** Whether the thread may block for a collection now. Otherwise V8 collects incrementally. */
  readonly mayPause: () => boolean;
}

/** Releases memory whenever the process has grown and the thread is idle, until the returned function is called. */
export function releaseMemoryWhenIdle({ clock, memory, mayPause }: IdleMemoryOptions): () => void {
  let lastCpuMs = memory.usage().cpuMs;
  let lowestBytes = 0;
  let savingChecks = 0;
  const finish = (): void => {
    memory.trim();
    lowestBytes = memory.usage().processBytes;
  };
  const check = (): void => {
    const { cpuMs, heapBytes, processBytes } = memory.usage();
    const usedMs = cpuMs - lastCpuMs;
    lastCpuMs = cpuMs;
    lowestBytes = Math.min(lowestBytes, processBytes);
    const hasGrown = processBytes - lowestBytes >= GROWTH_BYTES_MIN;
    const isQuiet = usedMs <= QUIET_CPU_MS_MAX && heapBytes <= INCREMENTAL_HEAP_BYTES_MAX;
    if (savingChecks > 0) {
      savingChecks = isQuiet ? savingChecks - 1 : 0;
      if (savingChecks === 0) memory.save(false);
      if (savingChecks === 0 && isQuiet) finish();
    } else if (hasGrown && !mayPause()) {
      savingChecks = isQuiet ? SAVING_CHECKS : 0;
      if (isQuiet) memory.save(true);
    } else if (hasGrown && usedMs <= IDLE_CPU_MS_MAX && heapBytes <= HEAP_BYTES_MAX) {
      memory.collect();
      finish();
    }
    cancel = clock.after(CHECK_MS, check);
  };
  let cancel = clock.after(CHECK_MS, check);
  return () => cancel();
}
