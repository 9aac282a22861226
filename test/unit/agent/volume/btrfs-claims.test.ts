// Which snapshots the home of a volume with a size keeps for its peers.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ABANDONED_MS, CLAIMS_MAX, Claims, LATE_MS } from "../../../../agent/volume/btrfs/claims.ts";

const ROOMY = { totalBytes: 100, usedBytes: 50, availableBytes: 50 };
const SHORT = { totalBytes: 100, usedBytes: 90, availableBytes: 10 };

test("a late peer loses its snapshot when space is short or after a day, but never during a transfer", () => {
  for (const [space, graceMs] of [
    [SHORT, LATE_MS],
    [ROOMY, ABANDONED_MS],
  ] as const) {
    const claims = new Claims();
    claims.claim("late", ["a"], 1_000);
    claims.claim("busy", ["b"], Infinity);
    claims.expire(1_000 + graceMs, space);
    assert.ok(claims.has("a"));
    claims.expire(1_001 + graceMs, space);
    claims.dropIdle();
    assert.deepEqual([claims.has("a"), claims.has("b")], [false, true]);
  }
});

test("a peer takes over an inherited snapshot, and releases it with its next claim", () => {
  const claims = new Claims();
  claims.inherit(["a", "b"], 0);
  claims.claim("peer", ["c", "a"], 0);
  claims.claim("peer", ["d", "c"], 0);
  assert.deepEqual(
    ["a", "b", "c", "d"].filter((uuid) => claims.has(uuid)),
    ["b", "c", "d"],
  );
});

test("the oldest claims give way beyond the limit", () => {
  const claims = new Claims();
  claims.claim("busy", ["busy"], Infinity);
  for (let peer = 0; peer < CLAIMS_MAX; peer += 1) claims.claim(`peer${peer}`, [`${peer}`], 0);
  assert.deepEqual(
    ["busy", "0", "1"].filter((uuid) => claims.has(uuid)),
    ["busy", "1"],
  );
});
