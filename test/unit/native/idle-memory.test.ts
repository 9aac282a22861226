// When a thread returns unused memory to the kernel, and that the collection frees garbage.

import assert from "node:assert/strict";
import { test } from "node:test";
import { releaseMemoryWhenIdle, threadMemory } from "../../../native/index.ts";
import { ManualClock } from "../../support/time/manual-clock.ts";

const MIB = 1024 * 1024;

interface Interval {
  readonly cpuMs?: number;
  readonly growthMib?: number;
  readonly heapMib?: number;
  readonly mayPause?: boolean;
}

/** Returns the indexes of the intervals that ended with a release. */
async function releasesAfter(intervals: readonly Interval[]): Promise<readonly number[]> {
  const clock = new ManualClock();
  const usage = { cpuMs: 5_000, heapBytes: 0, processBytes: 120 * MIB };
  const releases: number[] = [];
  let index = 0;
  const release = (): void => {
    releases.push(index);
    usage.processBytes = 90 * MIB;
  };
  const mayPause = (): boolean => intervals[index]?.mayPause ?? true;
  const stop = releaseMemoryWhenIdle({ clock, memory: { usage: () => usage, release }, mayPause });
  for (const { cpuMs = 50, growthMib = 0, heapMib = 20 } of intervals) {
    usage.cpuMs += cpuMs;
    usage.processBytes += growthMib * MIB;
    usage.heapBytes = heapMib * MIB;
    await clock.advance(10_000);
    index += 1;
  }
  stop();
  assert.equal(clock.pending, 0);
  return releases;
}

test("memory is released after startup, and again only after the process has grown", async () => {
  assert.deepEqual(await releasesAfter([{}, {}, { growthMib: 5 }, { growthMib: 5 }, {}]), [0, 3]);
});

test("a release waits while the thread is busy, has a large heap or may not pause", async () => {
  assert.deepEqual(await releasesAfter([{ cpuMs: 2_000 }, { heapMib: 500 }, { mayPause: false }, {}]), [3]);
});

test("a release frees the old generation's garbage", () => {
  const objects = Array.from({ length: 1_000_000 }, (_, index) => ({ index }));
  threadMemory.release();
  const before = threadMemory.usage();
  objects.length = 0;
  threadMemory.release();
  assert.ok(before.heapBytes - threadMemory.usage().heapBytes > 16 * MIB);
});
