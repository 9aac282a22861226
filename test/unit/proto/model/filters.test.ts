// Tests how filter values combine, and which are rejected.

import assert from "node:assert/strict";
import { test } from "node:test";
import type { Filter } from "../../../../proto/gen/control.ts";
import {
  type FilterTable,
  type Labels,
  byBoolean,
  byPattern,
  compileFilters,
  oneOf,
  takeBoolean,
} from "../../../../proto/model/filters.ts";
import { byUntil, labelFilters, parseUntil } from "../../../../proto/model/prune-filters.ts";

interface Item {
  readonly name: string;
  readonly labels: Labels;
  readonly atMs: number;
}

const HOUR_MS = 3_600_000;
const ITEMS: readonly Item[] = [
  { name: "web", labels: { a: "1" }, atMs: 0 },
  { name: "web2", labels: { a: "1", b: "x=y" }, atMs: HOUR_MS },
  { name: "db", labels: { b: "" }, atMs: 2 * HOUR_MS },
  { name: "c(", labels: {}, atMs: 3 * HOUR_MS },
];
const ALL = "web web2 db c(";

type Given = Readonly<Record<string, readonly string[]>>;

function filtersOf(given: Given): Filter[] {
  return Object.entries(given).map(([key, values]) => ({ key, values }));
}

function select(filters: readonly Filter[], items = ITEMS): string {
  const table: FilterTable<Item> = {
    ...labelFilters(({ labels }) => labels),
    name: byPattern(items, ({ name }) => [name]),
    old: byBoolean(({ atMs }) => atMs === 0),
    tier: oneOf("tier", ["web", "db"], ({ name }) => name),
    until: byUntil(({ atMs }) => atMs, 3 * HOUR_MS),
  };
  return items
    .filter(compileFilters(filters, table))
    .map(({ name }) => name)
    .join(" ");
}

const SELECTED: readonly (readonly [Given, string])[] = [
  [{ label: ["a", "b"] }, "web2"],
  [{ label: ["b=x=y"] }, "web2"],
  [{ label: ["b="] }, "db"],
  [{ label: [""] }, ""],
  [{ label: ["toString"] }, ""],
  [{ label: [] }, ALL],
  [{ "label!": ["a=1"] }, "db c("],
  [{ "label!": ["a", "b"] }, "c("],
  [{ "label!": [] }, ""],
  [{ label: ["a"], "label!": ["b"] }, "web"],
  [{ name: ["eb", "^d"] }, "web web2 db"],
  [{ name: ["(?i)^WEB$"] }, "web"],
  [{ name: [String.raw`\Aweb[[:digit:]]\z`] }, "web2"],
  [{ name: ["*"] }, ""],
  [{ name: ["c("] }, "c("],
  [{ name: [] }, ALL],
  [{ old: ["1", "true"] }, "web"],
  [{ old: ["0"], tier: ["web", "DB"] }, "db"],
  [{ until: ["90m"] }, "web web2"],
  [{ until: ["1800"] }, "web"],
];

test("keys and values combine as in Docker", () => {
  for (const [given, expected] of SELECTED) {
    assert.equal(select(filtersOf(given)), expected, JSON.stringify(given));
  }
});

test("rejects invalid filters, even with nothing to select from", () => {
  for (const [given, message] of [
    [{ size: [] }, /invalid filter 'size': valid filters are label, label!, name/],
    [{ old: ["yes"] }, /'old=\[yes\]': it must be true or false/],
    [{ old: ["true", "0"] }, /must be true or false/],
    [{ old: [] }, /must be true or false/],
    [{ tier: ["cache"] }, /one of web, db/],
    [{ until: ["1h", "2h"] }, /more than one until filter/],
    [{ until: [""] }, /invalid filter 'until='/],
    [{ until: [] }, /invalid filter 'until='/],
    [{ label: ["a".repeat(1_025)] }, /too long/],
  ] as const)
    assert.throws(() => select(filtersOf(given), []), { code: "InvalidArgument", message });
});

test("nested repetition matches in linear time, and a pattern that unrolls too far is rejected", () => {
  const items = [{ name: "a".repeat(60), labels: {}, atMs: 0 }];
  assert.equal(select(filtersOf({ name: ["^(a+)+b"] }), items), "");
  assert.equal(select(filtersOf({ name: ["^(a+)+$"] }), items), "a".repeat(60));
  assert.throws(() => select(filtersOf({ name: ["a{1000}".repeat(100)] }), items), {
    code: "InvalidArgument",
    message: /too complex/,
  });
});

test("a boolean option is separated from the other filters", () => {
  const others = filtersOf({ label: ["a"] });
  assert.deepEqual(takeBoolean(others, "all"), { isOn: undefined, others });
  assert.deepEqual(takeBoolean([{ key: "all", values: ["0"] }, ...others], "all"), { isOn: false, others });
});

test("until takes a date without a zone in local time", (t) => {
  const zone = process.env["TZ"];
  t.after(() => (zone === undefined ? delete process.env["TZ"] : (process.env["TZ"] = zone)));
  process.env["TZ"] = "Asia/Tokyo";
  for (const [text, expected] of [
    ["2026-01-02", "2026-01-01T15:00:00Z"],
    ["2026-01-02T05", "2026-01-01T20:00:00Z"],
    ["2026-01-02T05:00Z", "2026-01-02T05:00:00Z"],
  ] as const)
    assert.equal(parseUntil([text], { key: "until", nowMs: 0 }), Date.parse(expected), text);
});
