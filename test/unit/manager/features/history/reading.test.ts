// Tests history reads from memory and from files, and readers that follow the history.

import assert from "node:assert/strict";
import { test } from "node:test";
import { printEarliestTimestamp } from "../../../../../proto/base/timestamp.ts";
import { zstdDecompressSync } from "node:zlib";
import { FileVersion } from "../../../../../proto/gen/objects.ts";
import { normalizeFileVersion } from "../../../../../proto/model/objects.ts";
import { RecordedStore, indexesIn, segmentPaths } from "../../../../support/manager/recorded-store.ts";

const never = new AbortController().signal;

test("every commit and time can be queried before and after it is written, and idle days need no file", async () => {
  const log = new RecordedStore();
  const own = await log.open({ store: log.store });
  await log.change(8);
  await log.change(1, { minutes: 3 * 1_440 });
  await log.assertWhole(own);
  await own.historyStore.flush();
  await log.change(2);
  await log.assertWhole(own);
  assert.equal(segmentPaths(own.disk).length, 4);
  assert.deepEqual(
    await indexesIn(own.history, { from: { sinceMs: log.timeOf(4) }, until: log.timeOf(7) }),
    [4, 5, 6, 7],
  );
  assert.deepEqual(await indexesIn(own.history, { from: { afterIndex: 8 } }), [9, 10, 11]);
  await assert.rejects(own.history.stateAt(log.timeOf(1) - 1, never), ({ message }: Error) =>
    message.includes(`reaches back to ${printEarliestTimestamp(log.timeOf(1))};`),
  );
});

test("a reader that falls behind continues from the files, and stops at its end time", async () => {
  const log = new RecordedStore();
  const { history, historyStore } = await log.open({ store: log.store });
  await log.change(2);
  const seen: number[] = [];
  const goOn = Promise.withResolvers<undefined>();
  const commits = history.commits({ from: "now", until: log.clock.now() + 150 * 60_000 }, never);
  const reading = Array.fromAsync(commits, ({ version }) => {
    seen.push(version);
    return goOn.promise;
  });
  await log.change(6);
  await historyStore.flush();
  assert.deepEqual(seen, [3]);
  goOn.resolve(undefined);
  await log.change(1);
  await log.clock.advance(10 * 60_000);
  await reading;
  assert.deepEqual(seen, [3, 4, 5, 6, 7, 8, 9]);
});

test("a leader clock that is briefly wrong by a year loses no commit and affects no other time", async () => {
  for (const years of [1, -1]) {
    const log = new RecordedStore();
    const { history, historyStore } = await log.open({ store: log.store });
    for (const wrong of [0, years, 0]) {
      log.wrongByMs = wrong * 365 * 86_400_000;
      await log.change(5);
    }
    await historyStore.flush();
    assert.equal((await indexesIn(history, { from: { sinceMs: log.timeOf(1) } })).length, 15);
    for (const index of [1, 4, 11, 15]) assert.equal((await history.stateAt(log.timeOf(index), never)).version, index);
    await log.change(9, { minutes: 1_440 });
    await historyStore.flush();
    assert.ok(history.reach().fromMs >= log.timeOf(14));
  }
});

test("the leader is known in segments after that of its election", async () => {
  const log = new RecordedStore();
  const { history } = await log.open({ store: log.store });
  for (const nodeId of ["a", "b"]) {
    await log.store.update(() => undefined, { elected: { nodeId, term: 1 } });
    await log.change(7);
  }
  assert.equal((await history.stateAt(log.timeOf(7), never)).leaderId, "a");
  for (const index of [9, 16]) assert.equal((await history.stateAt(log.timeOf(index), never)).leaderId, "b");
});

test("secret contents are in no entry, state or response, and every block on disk is encrypted", async () => {
  const log = new RecordedStore();
  const { disk, history, historyStore } = await log.open({ store: log.store });
  const version = normalizeFileVersion(FileVersion.create({ id: "password.1", data: Buffer.from("hunter2") }));
  await log.store.update((tx) => tx.fileVersions.create(version));
  await log.change(4);
  for (const upTo of [1, 5]) {
    const blocks = await Array.fromAsync(historyStore.serve({ after: 0, upTo }), ({ packed }) => Buffer.from(packed));
    const plain = Buffer.concat(blocks.map((block) => zstdDecompressSync(block)));
    assert.ok(plain.includes("password.1") && !plain.includes("hunter2"));
    assert.ok(!disk.paths.some((path) => blocks.some((block) => disk.peek(path).includes(block))));
    assert.equal((await history.stateAt(log.timeOf(upTo), never)).fileVersions.get("password.1")?.data.length, 0);
  }
});

test("stalled readers are limited in number and block only other readers that may stall", async () => {
  const log = new RecordedStore();
  const own = await log.open({ store: log.store });
  const { history } = own;
  await log.change(2);
  const range = { from: { sinceMs: 0 }, until: "now", mayStall: true } as const;
  const stalled = Array.from({ length: 24 }, () => history.commits(range, never)[Symbol.asyncIterator]());
  for (const reader of stalled) await reader.next();
  await assert.rejects(indexesIn(history, range), { code: "ResourceExhausted" });
  await log.assertWhole(own);
  await stalled[0]?.return?.();
  assert.deepEqual(await indexesIn(history, range), [1, 2]);
});
