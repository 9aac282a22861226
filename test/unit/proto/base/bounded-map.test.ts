// Tests the eviction order of the size-limited map.

import assert from "node:assert/strict";
import { test } from "node:test";
import { BoundedMap } from "../../../../proto/base/bounded-map.ts";

test("a full map evicts the entry that was set longest ago, even if it was just read", () => {
  const evicted: number[] = [];
  const map = new BoundedMap<string, number>(2, (value) => evicted.push(value));
  map.set("a", 1).set("b", 2).set("a", 3);
  assert.equal(map.get("b"), 2);
  map.set("c", 4);
  assert.deepEqual(Object.fromEntries(map), { a: 3, c: 4 });
  assert.deepEqual(evicted, [2]);
});
