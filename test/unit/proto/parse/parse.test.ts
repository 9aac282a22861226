// The parsers that flags, Compose files, Dockerfiles and the Docker API share, and how their dialects differ.

import assert from "node:assert/strict";
import { test } from "node:test";
import { durationNs, parseDuration } from "../../../../proto/base/units.ts";
import { parseEnvFile } from "../../../../proto/parse/env-file.ts";
import { expandPortRange, parsePortRange } from "../../../../proto/parse/port-range.ts";
import { splitWords } from "../../../../proto/parse/words.ts";

test("a port range is ascending and ends at 65535", () => {
  assert.deepEqual(expandPortRange("65533-65535"), [65_533, 65_534, 65_535]);
  assert.deepEqual(parsePortRange("0"), { first: 0, last: 0 });
  for (const text of ["", "-80", "80-", "81-80", "65536", "1-65536", "1-2-3", "8e1", " 80"]) {
    assert.equal(parsePortRange(text), undefined, text);
    assert.deepEqual(expandPortRange(text), [], text);
  }
});

test("each dialect has its own escapes and comments", () => {
  const text = String.raw`a"\n\""'\t' \t "" #b`;
  assert.deepEqual(splitWords(text, "flag"), ['a\\n"\\t', "t", "", "#b"]);
  assert.deepEqual(splitWords(text, "compose"), ['a\n"\\t', "\t", "", "#b"]);
  assert.deepEqual(splitWords(text, "stack"), ['an"\\t', "t", ""]);
  assert.deepEqual(splitWords("a\u00A0b", "flag"), ["a", "b"]);
  assert.deepEqual(splitWords("a\u00A0b", "stack"), ["a\u00A0b"]);
});

test("only the error for a flag quotes the command", () => {
  assert.throws(() => splitWords("a\\"), { code: "InvalidArgument", message: /^invalid command "a\\": a quote/ });
  assert.throws(() => splitWords("'a", "stack"), { code: "InvalidArgument", message: /^a quote is not closed/ });
});

test("an env file keeps values verbatim, and reports a bad name with its line", () => {
  const parse = (...lines: string[]) => parseEnvFile(lines, (line, name) => new Error(`${line}:${name}`));
  assert.deepEqual(parse(" # no", "", ' A= "b=c" # d', "B=", "C"), [
    ["A", ' "b=c" # d'],
    ["B", ""],
    ["C", undefined],
  ]);
  assert.throws(() => parse("", "A B=c"), { message: "2:A B" });
  assert.throws(() => parse("=c"), { message: "1:" });
});

test("signs, days and weeks are for Compose durations only", () => {
  for (const [text, ns] of Object.entries({ "-1s": -1e9, "+1ms": 1e6, "1w1d": 691_200e9, "2000\u03BCs": 2e6 })) {
    assert.equal(durationNs(text, "compose"), ns);
    assert.throws(() => parseDuration(text), { code: "InvalidArgument" });
  }
  assert.equal(durationNs("300000w", "compose"), undefined);
});
