// Tests that columns stay aligned with wide characters, emoji and combining marks.

import assert from "node:assert/strict";
import { test } from "node:test";
import { ellipsis } from "../../../../../deploy/cli/format/ellipsis.ts";
import { table } from "../../../../../deploy/client/describe/table.ts";
import { cutToWidth } from "../../../../../deploy/client/describe/width.ts";

test("a table pads each cell by the columns that it takes", () => {
  const cells = ["NAME", "東京のサーバ", "🚀", "e\u0301"].map((name) => [name, "x"]);
  assert.deepEqual(table(cells).trimEnd().split("\n"), [
    `NAME${" ".repeat(11)}x`,
    `東京のサーバ${" ".repeat(3)}x`,
    `🚀${" ".repeat(13)}x`,
    `e\u0301${" ".repeat(14)}x`,
  ]);
});

test("text is cut to columns, and never inside a character", () => {
  assert.equal(ellipsis("東京のサーバ", 12), "東京のサーバ");
  assert.equal(ellipsis("東京のサーバ", 6), "東京…");
  assert.equal(ellipsis("abcdef", 5), "abcd…");
  assert.equal(cutToWidth("a🚀b", 2), "a");
  assert.equal(cutToWidth("e\u0301e\u0301", 1), "e\u0301");
});
