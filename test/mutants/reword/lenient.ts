// What the rewritten tests use to read messages as they were before the rewording.

import assert from "node:assert/strict";
import { restored } from "./letters.ts";

export { restored as data };

/** For comparisons by identity. */
export function text(value: unknown): unknown {
  return typeof value === "string" ? restored(value) : value;
}

/** For the operands of `includes`, `test` and the like. */
export function texts(value: unknown): unknown {
  return Array.isArray(value) ? value.map(text) : text(value);
}

/** For the expected error of `assert.throws` and `assert.rejects`. A function's own comparisons are rewritten. */
export function error(expected: unknown): unknown {
  if (typeof expected !== "object" || expected === null) return expected;
  return (thrown: unknown) => {
    assert.throws(
      () => {
        throw restored(thrown);
      },
      restored(expected) as object,
    );
    return true;
  };
}
