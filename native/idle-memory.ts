// Returns unused memory to the kernel after a burst of work. V8 pools the pages of a shrunken young generation until
// its memory reducer runs, which the daemon's periodic checks postpone, and malloc trims only the top of its heap.

import { getHeapStatistics } from "node:v8";
import type { Clock } from "../proto/base/clock.ts";
import { libc } from "./ffi.ts";
import { collectGarbage } from "./gc.ts";

const CHECK_MS = 10_000;
/** A thread is idle if it used at most this much CPU time between two checks. */
const IDLE_CPU_MS_MAX = 300;
/** More than the young generation of an idle thread varies by. */
const GROWTH_BYTES_MIN = 8 * 1024 * 1024;
/** A collection blocks the thread for about 2 ms per MiB, so larger heaps are left to V8. */
const HEAP_BYTES_MAX = 48 * 1024 * 1024;

export interface ThreadMemory {
  usage(): { readonly cpuMs: number; readonly heapBytes: number; readonly processBytes: number };
  release(): void;
}

const trim = libc<(keepBytes: number) => number>("int malloc_trim(size_t pad)");

export const threadMemory: ThreadMemory = {
  usage() {
    const { system, user } = process.threadCpuUsage();
    const heapBytes = getHeapStatistics().used_heap_size;
    return { cpuMs: (system + user) / 1000, heapBytes, processBytes: process.memoryUsage.rss() };
  },
  release() {
    // Only this flavor compacts the heap and frees the pooled pages.
    collectGarbage({ type: "major", flavor: "last-resort" });
    trim(0);
  },
};

export interface IdleMemoryOptions {
  readonly clock: Clock;
  readonly memory: ThreadMemory;
  /** Whether the thread may block for a collection now. */
  readonly mayPause: () => boolean;
}

/** Releases memory whenever the process has grown and the thread is idle, until the returned function is called. */
export function releaseMemoryWhenIdle({ clock, memory, mayPause }: IdleMemoryOptions): () => void {
  let lastCpuMs = memory.usage().cpuMs;
  let lowestBytes = 0;
  const check = (): void => {
    const { cpuMs, heapBytes, processBytes } = memory.usage();
    const isIdle = cpuMs - lastCpuMs <= IDLE_CPU_MS_MAX;
    lastCpuMs = cpuMs;
    lowestBytes = Math.min(lowestBytes, processBytes);
    if (isIdle && processBytes - lowestBytes >= GROWTH_BYTES_MIN && heapBytes <= HEAP_BYTES_MAX && mayPause()) {
      memory.release();
      lowestBytes = memory.usage().processBytes;
    }
    cancel = clock.after(CHECK_MS, check);
  };
  let cancel = clock.after(CHECK_MS, check);
  return () => cancel();
}
