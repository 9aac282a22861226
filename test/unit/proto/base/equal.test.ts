// Equality decides whether an update is a change, and therefore whether tasks restart.

import assert from "node:assert/strict";
import { test } from "node:test";
import { equalValues } from "../../../../proto/base/equal.ts";

function check(expected: boolean, pairs: readonly (readonly [unknown, unknown])[]): void {
  for (const [index, [a, b]] of pairs.entries())
    assert.deepEqual([equalValues(a, b), equalValues(b, a)], [expected, expected], `pair ${index}`);
}

test("values that are stored alike are equal", () => {
  check(true, [
    [
      { a: 1, b: [2] },
      { b: [2], a: 1 },
    ],
    [{ a: 1, b: undefined }, { a: 1 }],
    [{ limit: -0 }, { limit: 0 }],
    [{ ratio: Number.NaN }, { ratio: Number.NaN }],
    [Buffer.from([1, 2]), new Uint8Array([1, 2])],
  ]);
});

test("a different value, key, order or type is a change", () => {
  check(false, [
    [{ a: { b: 1 } }, { a: { b: 2 } }],
    [{ a: 1 }, { b: 1 }],
    [{ a: 1 }, { a: 1, b: 0 }],
    [
      ["a", "b"],
      ["b", "a"],
    ],
    [[], {}],
    [{}, null],
    [1, "1"],
    [Buffer.from([1, 2]), Buffer.from([1, 3])],
  ]);
});
