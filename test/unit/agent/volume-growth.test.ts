// The sizes that a volume with size=auto starts with and grows to.

import assert from "node:assert/strict";
import { test } from "node:test";
import { restoredVolume } from "../../../agent/volume/backup/manifest.ts";
import { type Bounds, isFullOfHistory, planGrowth } from "../../../agent/volume/btrfs/auto/plan.ts";
import { ReplicaRoom } from "../../../agent/volume/btrfs/auto/replica-room.ts";
import { checkSameOptions } from "../../../agent/volume/request.ts";
import { GrowthObstacle } from "../../../proto/gen/volume-growth.ts";
import { autoSizeBytes } from "../../../proto/model/volume/auto-size.ts";

const [MIB, GIB, TIB] = [2 ** 20, 2 ** 30, 2 ** 40];
const OPEN: Bounds = { limitBytes: 15 * TIB, roomBytes: 8 * TIB, spareBytes: 4 * TIB, replicaBytes: Infinity };
const plan = (freeShare: number, bounds: Partial<Bounds> = {}, capacityBytes = 4 * GIB) =>
  planGrowth({ capacityBytes, availableBytes: capacityBytes * freeShare }, { ...OPEN, ...bounds });

test("many volumes fit a small disk, and data that fits gets a size that fits", () => {
  let roomBytes = 2.4 * GIB;
  for (let count = 0; count < 9; count++) roomBytes -= autoSizeBytes({ dataBytes: 0, roomBytes });
  assert.ok(roomBytes >= 0);
  const tight = autoSizeBytes({ dataBytes: 1.5 * GIB, roomBytes: 2.4 * GIB });
  assert.ok(tight > 1.8 * GIB && tight < 2.4 * GIB);
  assert.equal(autoSizeBytes({ dataBytes: 10 * GIB, roomBytes: TIB }), 21 * GIB);
  assert.ok(autoSizeBytes({ dataBytes: 3 * GIB, roomBytes: 2.4 * GIB }) > 3 * GIB);
});

test("a terabyte takes few steps", () => {
  let [capacityBytes, steps] = [256 * MIB, 0];
  for (; capacityBytes < TIB; steps++) {
    const next = plan(0.39, {}, capacityBytes);
    assert.ok(next.kind === "grow");
    capacityBytes = next.toBytes;
  }
  assert.ok(steps <= 18, `${steps} steps`);
  assert.deepEqual(plan(0.5), { kind: "stay" });
});

test("growth stops at the limit and at each disk, and says which", () => {
  for (const [bounds, obstacle] of [
    [(bytes: number) => ({ limitBytes: 4 * GIB + bytes }), GrowthObstacle.LIMIT],
    [(bytes: number) => ({ roomBytes: bytes, spareBytes: 0 }), GrowthObstacle.DISK],
    [(bytes: number) => ({ replicaBytes: 4 * GIB + bytes }), GrowthObstacle.REPLICA_DISK],
  ] as const) {
    assert.deepEqual(plan(0.1, bounds(100 * MIB)), { kind: "grow", toBytes: 4 * GIB + 96 * MIB });
    assert.deepEqual(plan(0.1, bounds(MIB)), { kind: "blocked", obstacle });
  }
});

test("snapshots get only room that a disk can spare, and not without end", () => {
  assert.deepEqual(
    [plan(0.3, { spareBytes: 0 }), plan(0.3, { replicaBytes: undefined })],
    Array(2).fill({ kind: "stay" }),
  );
  assert.equal(plan(0.1, { spareBytes: 0, replicaBytes: undefined }).kind, "grow");
  const usage = { capacityBytes: 4 * GIB, availableBytes: 0 };
  assert.deepEqual([isFullOfHistory(usage, GIB), isFullOfHistory(usage, 2 * GIB)], [true, false]);
});

test("a replica that stops pulling no longer limits its home", () => {
  const room = new ReplicaRoom();
  room.note("a", GIB);
  room.note("b", TIB);
  room.expectAt("a", 1_000);
  assert.deepEqual([room.leastBytes(2_000), room.leastBytes(60_000)], [GIB, TIB]);
});

test("a restore keeps an automatic size unless the mount states one", () => {
  const restored = (saved: Record<string, string>, options: Record<string, string>) =>
    restoredVolume("data", { name: "data", labels: {}, options: saved }, { labels: {}, options }).options;
  const grown = { size: "4G", "max-size": "auto" };
  assert.deepEqual(restored(grown, {}), { size: "auto", "max-size": "auto" });
  assert.deepEqual(restored(grown, { size: "1G" }), { size: "4G" });
  assert.deepEqual(restored({ size: "4G" }, { size: "auto" }), { size: "auto" });
});

test("creating a grown volume again is no conflict", () => {
  checkSameOptions({ name: "data", options: { size: "4G", "max-size": "auto" } }, { size: "auto" });
  assert.throws(() => checkSameOptions({ name: "data", options: { size: "4G" } }, { size: "auto" }), /other options/);
});
