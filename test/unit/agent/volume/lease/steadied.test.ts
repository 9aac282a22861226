// The status of a standby that falls behind in every round.

import assert from "node:assert/strict";
import { test } from "node:test";
import { steadied } from "../../../../../agent/volume/lease/keeper/steadied.ts";

test("one episode ends at once, and a repeated one only after 30 seconds", () => {
  let nowMs = 0;
  const steady = steadied(() => nowMs);
  const reported = (seen: string): string =>
    seen.replaceAll(/./g, (char) => {
      nowMs += 10_000;
      return steady(char === "x") ? "x" : "-";
    });
  assert.equal(reported("x-x-x----x-"), "x-xxxxx--x-");
});
