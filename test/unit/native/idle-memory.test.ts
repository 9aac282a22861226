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

/** Returns the calls at the end of each interval. */
async function callsAfter(intervals: readonly Interval[]): Promise<readonly string[]> {
  const clock = new ManualClock();
  const usage = { cpuMs: 5_000, heapBytes: 0, processBytes: 120 * MIB };
  const calls = intervals.map((): string[] => []);
  let index = 0;
  const memory = {
    usage: () => usage,
    collect: () => void calls[index]?.push("collect"),
    save: (isOn: boolean) => void calls[index]?.push(isOn ? "on" : "off"),
    trim(): void {
      calls[index]?.push("trim");
      usage.processBytes = 90 * MIB;
    },
  };
  const mayPause = (): boolean => intervals[index]?.mayPause ?? true;
  const stop = releaseMemoryWhenIdle({ clock, memory, mayPause });
  for (const { cpuMs = 50, growthMib = 0, heapMib = 20 } of intervals) {
    usage.cpuMs += cpuMs;
    usage.processBytes += growthMib * MIB;
    usage.heapBytes = heapMib * MIB;
    await clock.advance(10_000);
    index += 1;
  }
  stop();
  assert.equal(clock.pending, 0);
  return calls.map((each) => each.join(" "));
}

const RELEASE = "collect trim";
const MANAGER = { mayPause: false, cpuMs: 400, heapMib: 100 };

test("memory is released after startup, and again only after the process has grown", async () => {
  assert.deepEqual(await callsAfter([{}, {}, { growthMib: 5 }, { growthMib: 5 }, {}]), [RELEASE, "", "", RELEASE, ""]);
});

test("a release waits while the thread is busy or has a large heap", async () => {
  assert.deepEqual(await callsAfter([{ cpuMs: 2_000 }, { heapMib: 500 }, {}]), ["", "", RELEASE]);
});

test("a thread that may not pause has V8 save memory for a while, and never collects", async () => {
  const intervals = [MANAGER, MANAGER, MANAGER, MANAGER, { mayPause: false, growthMib: 10 }];
  assert.deepEqual(await callsAfter(intervals), ["on", "", "off trim", "", "on"]);
});

test("saving memory stops or waits while the thread is busy or has a large heap", async () => {
  const [busy, large] = [
    { ...MANAGER, cpuMs: 2_000 },
    { ...MANAGER, heapMib: 2_000 },
  ];
  assert.deepEqual(await callsAfter([busy, large, MANAGER, busy, MANAGER, large]), ["", "", "on", "off", "on", "off"]);
});

test("a release frees the old generation's garbage", () => {
  const objects = Array.from({ length: 1_000_000 }, (_, index) => ({ index }));
  threadMemory.collect();
  const before = threadMemory.usage();
  objects.length = 0;
  threadMemory.collect();
  assert.ok(before.heapBytes - threadMemory.usage().heapBytes > 16 * MIB);
});
