// Tests variable expansion: forms missing from the recorded tables, limits, and patterns compared with bash.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { expandHeredoc, expandWord } from "../../../../agent/builder/dockerfile/expand.ts";
import type { Scope } from "../../../../agent/builder/dockerfile/types.ts";
import { Budget, createExpander } from "../../../../agent/builder/plan/expander.ts";
import { seededRandom } from "../../../../proto/base/random.ts";
import { randomText } from "./support/random-text.ts";

const scope = (v: string): Scope => ({ escape: "\\", variables: new Map([["v", v]]) });

test("empty differs from unset, and a value is not expanded again", () => {
  assert.equal(expandWord("${v-a}|${v:-b}|${v+c}|${v:+d}|${u-e}|${u+f}", scope("")), "|b|c||e|");
  assert.equal(expandWord("$v", scope("'$v\\")), "'$v\\");
  assert.equal(expandWord("c:\\`$v$v", { ...scope("1"), escape: "`" }), "c:\\$v1");
  assert.equal(expandWord("${v//\\//-} ${v%?}", scope("a/b/😀")), "a-b-😀 a/b/");
  assert.equal(expandHeredoc('it\'s "$v" \\$v\n', scope("1")), 'it\'s "1" $v\n');
  assert.throws(() => expandWord("${u:?set it}", scope("")), /u: set it$/);
});

test("rejects unbounded growth and nesting", () => {
  const long = scope("a".repeat(10_000));
  for (const text of ["$v".repeat(100), "${v//a/$v}", "${v##*$v}"])
    assert.throws(() => expandWord(text, long), /too long/);
  assert.throws(() => expandWord("${u:-".repeat(10_000), long), /nested/);
  const { one } = createExpander(long, new Budget());
  assert.throws(() => Array<string>(1_000).fill("${v##*}").map(one), /too large/);
  assert.equal(expandWord(`\${v//${"*a".repeat(30)}b/}`, long).length, 10_000);
});

test("random patterns trim and replace as in bash", () => {
  const random = seededRandom(18);
  const cases = Array.from({ length: 300 }, () => {
    const pattern = randomText(random, ["a", "b", ".", "*", "?", "\\?"], 4);
    const forms = ["#P", "##P", "%P", "%%P", "/P/x", "//P/x"].map((form) => `\${v${form.replace("P", pattern)}}`);
    return { value: randomText(random, ["a", "b", ".", "?"], 8), text: `"${forms.join("|")}"` };
  });
  const input = cases.map(({ value, text }) => `v='${value}'; echo ${text}`).join("\n");
  const wanted = execFileSync("bash", { input, encoding: "utf8" }).split("\n");
  for (const [at, { value, text }] of cases.entries())
    assert.equal(expandWord(text, scope(value)), wanted[at], `${value} ${text}`);
});

test("compiling a pattern counts against the budget, even if the value is empty", () => {
  const expand = (v: string, text: string): string => createExpander(scope(v), new Budget()).one(text);
  assert.equal(expand("?".repeat(1_000), "${u#$v}"), "");
  assert.throws(() => expand("?".repeat(200_000), "${u#$v}"), /too large/);
  assert.throws(() => expand("", "${v#a}".repeat(10_000)), /too large/);
});
