// Tests history files under crashes, corruption and full disks, and their size limits.

import assert from "node:assert/strict";
import { test } from "node:test";
import { RESERVE_BYTES } from "../../../../../manager/features/history/retention.ts";
import type { Clock } from "../../../../../proto/base/clock.ts";
import { seededRandom } from "../../../../../proto/base/random.ts";
import { RecordedStore, indexesIn, segmentPaths } from "../../../../support/manager/recorded-store.ts";
import { LOSSES } from "../../../../support/sim-disk.ts";

const never = new AbortController().signal;
const KEYS = "/state/manager/history/v1/keys.json";

test("replaying the log completes the history after a crash at any disk call", async () => {
  const log = new RecordedStore();
  await log.change(2, { minutes: 60 });
  for (let call = 1, hasCrashed = true; hasCrashed; call++) {
    const first = await log.open();
    const { disk } = first;
    log.replay(first);
    disk.arm({ call, kind: "crash" });
    await first.historyStore.flush();
    hasCrashed = disk.crashed;
    disk.restart(LOSSES[call % LOSSES.length] ?? "torn", seededRandom(call));
    const second = await log.open({ disk });
    log.replay(second);
    await second.historyStore.close();
    const third = await log.open({ disk });
    log.snapshot(third);
    await log.assertWhole(third);
  }
});

const HARMS: Readonly<Record<string, (bytes: Buffer) => Buffer>> = {
  "is empty": (bytes) => bytes.subarray(0, 0),
  "is torn": (bytes) => bytes.subarray(0, -9),
  "has a damaged state": (bytes) => bytes.fill(0, 30, 40),
  "has damaged entries": (bytes) => bytes.fill(0, bytes.length >> 1, (bytes.length >> 1) + 10),
};

for (const [name, harm] of Object.entries(HARMS)) {
  test(`a segment that ${name} is a gap until another manager's is fetched`, async () => {
    const log = new RecordedStore();
    const other = await log.open({ store: log.store, random: seededRandom(2) });
    const before = await log.open();
    for (let count = 0; count < 9; count++) {
      await log.change(1);
      log.replay(before);
      await before.historyStore.flush();
    }
    const { disk } = before;
    const path = segmentPaths(disk)[1] ?? "";
    disk.poke(path, harm(disk.peek(path)));
    const own = await log.open({ disk });
    log.snapshot(own);
    await assert.rejects(own.history.stateAt(log.timeOf(7) - 1, never), /has a gap between/);
    assert.deepEqual(
      (await indexesIn(own.history)).filter((index) => index < 5 || index > 6),
      [1, 2, 3, 4, 8, 9],
    );
    const stop = new AbortController();
    const running = own.historyStore.run(() => [(range) => other.historyStore.serve(range)], stop.signal);
    await log.clock.advance(1_000);
    stop.abort();
    await running;
    await log.assertWhole(own);
    assert.equal(segmentPaths(disk).length, 3);
  });
}

test("starts afresh if the files have damaged keys or belong to another log", async () => {
  for (const raftId of [1, 2]) {
    const log = new RecordedStore();
    const { disk, historyStore } = await log.open({ store: log.store });
    await log.change(5);
    await historyStore.close();
    if (raftId === 1) disk.poke(KEYS, Buffer.from("{"));
    const meta = { raftId, nodeId: "", clusterId: "" };
    const own = await log.open({
      disk,
      store: log.store,
      storage: { meta, lastIndex: () => 5, entries: () => "compacted" },
    });
    await log.change(1);
    await own.historyStore.flush();
    assert.deepEqual(await indexesIn(own.history), [6]);
    assert.equal(segmentPaths(disk).length, 1);
  }
});

test("recording continues after the files are deleted", async () => {
  const log = new RecordedStore();
  const { disk, history, historyStore } = await log.open({ store: log.store });
  await log.change(5);
  await historyStore.flush();
  for (const path of disk.paths) await disk.remove(path);
  await log.change(1);
  await historyStore.flush();
  await log.change(1);
  await historyStore.flush();
  assert.deepEqual(await indexesIn(history), [7]);
  assert.deepEqual(await indexesIn((await log.open({ disk, store: log.store })).history), [7]);
});

test("on a full disk, entries are served from memory and become a gap beyond its limit", async () => {
  const log = new RecordedStore();
  const own = await log.open({ store: log.store });
  const full = { call: 1, kind: "ENOSPC", only: "write", forever: true } as const;
  for (const fault of [undefined, full, undefined]) {
    own.disk.arm(fault);
    await log.change(4);
    await own.historyStore.flush();
    await log.assertWhole(own);
  }
  own.disk.arm(full);
  await log.change(70, { minutes: 0.1, text: "x".repeat(1_000_000) });
  own.disk.arm(undefined);
  await own.historyStore.flush();
  assert.deepEqual(
    own.history.reach().gaps.map(({ fromMs }) => fromMs),
    [log.timeOf(12)],
  );
  assert.deepEqual(await indexesIn(own.history, { from: { afterIndex: 80 } }), [81, 82]);
});

test("a busy hour is split into several segments", async () => {
  const log = new RecordedStore();
  const { disk, historyStore } = await log.open({ store: log.store });
  await log.change(24, { minutes: 0, text: "x".repeat(1_000_000) });
  await historyStore.flush();
  assert.equal(segmentPaths(disk).length, 2);
});

test("the oldest segments and their keys are deleted after seven days, or to free space", async () => {
  const log = new RecordedStore();
  const own = await log.open({ store: log.store });
  const small = await log.open({ keepBytes: 2_000 });
  for (let day = 0; day < 20; day++) {
    await log.change(1, { minutes: 1_441 });
    log.replay(small);
    await Promise.all([own.historyStore.flush(), small.historyStore.flush()]);
  }
  assert.equal(own.history.reach().fromMs, log.timeOf(13));
  assert.equal(own.disk.peek(KEYS).toString().match(/"id"/g)?.length, 9);
  const sizeBytes = Buffer.concat(segmentPaths(small.disk).map((path) => small.disk.peek(path))).length;
  assert.ok(sizeBytes > 1_000 && sizeBytes <= 2_000);
  assert.equal(small.history.reach().diskBytes, sizeBytes);
});

test("history yields space to the log on a nearly full disk, and is fetched again when space is free", async () => {
  const log = new RecordedStore();
  const other = await log.open({ store: log.store });
  const own = await log.open({ keepBytes: 8_000 });
  const { disk, history, historyStore } = own;
  const stop = new AbortController();
  const running = historyStore.run(() => [(range) => other.historyStore.serve(range)], stop.signal);
  await log.change(10);
  log.replay(own);
  await historyStore.flush();
  const paths = segmentPaths(disk);
  disk.sizeBytes = RESERVE_BYTES + Buffer.concat(disk.paths.map((path) => disk.peek(path))).length - 1;
  await log.clock.advance(2 * 3_600_000);
  assert.deepEqual(segmentPaths(disk), paths.slice(1));
  await log.change(3);
  disk.sizeBytes = RESERVE_BYTES;
  log.replay(own);
  await historyStore.flush();
  assert.deepEqual(segmentPaths(disk), paths.slice(-1));
  assert.deepEqual(await indexesIn(history), [11, 12, 13]);
  disk.sizeBytes = Infinity;
  await log.clock.advance(2 * 3_600_000);
  stop.abort();
  await running;
  await log.assertWhole(own);
});

test("a small history survives when something else fills the disk", async () => {
  const log = new RecordedStore();
  const own = await log.open({ store: log.store });
  await log.change(10);
  await own.historyStore.flush();
  own.disk.sizeBytes = RESERVE_BYTES;
  await log.change(3);
  await own.historyStore.flush();
  await log.assertWhole(own);
});

test("a clock that is a year ahead deletes nothing, even across a restart, until it has stayed so for a day", async () => {
  const log = new RecordedStore();
  const clock: Clock = {
    now: () => log.clock.now() + log.wrongByMs,
    monotonicMs: () => log.clock.monotonicMs(),
    after: (ms, action) => log.clock.after(ms, action),
    sleep: (ms, signal) => log.clock.sleep(ms, signal),
  };
  const first = await log.open({ store: log.store, clock });
  await log.change(10);
  log.wrongByMs = 365 * 86_400_000;
  await log.change(1);
  await first.historyStore.close();
  const { history, historyStore } = await log.open({ store: log.store, clock, disk: first.disk });
  await historyStore.flush();
  assert.equal(history.reach().fromMs, log.timeOf(1));
  await log.clock.advance(86_400_000);
  await historyStore.flush();
  assert.equal(history.reach().fromMs, log.timeOf(10));
});
