// Tests .dockerignore parsing, and compares random patterns with equivalent regular expressions.

import assert from "node:assert/strict";
import { test } from "node:test";
import { seededRandom } from "../../../../proto/base/random.ts";
import { compileIgnore, readIgnoreFile } from "../../../../proto/parse/dockerignore.ts";
import { randomText } from "./support/random-text.ts";

test("normalizes lines however the file was saved", () => {
  const text = "\uFEFF.env\r\n# no\r\n  /a//b/../c/ \r\n\r\n! ./é\r\n #x";
  for (const encoding of ["utf8", "utf16le"] as const)
    assert.deepEqual(readIgnoreFile(Buffer.from(text, encoding)), [".env", "a/c", "!é", "#x"]);
  for (const line of ["[a-", "[]", "a\\", "!", "é"])
    assert.throws(() => readIgnoreFile(Buffer.from(`a\n${line}`, "latin1")), /\.dockerignore, line 2: /);
});

test("skips an ignored directory unless an exception may match inside it", () => {
  const { skipsDir } = compileIgnore(["*", "!src/*.ts", "!*.md"]);
  assert.deepEqual(["node_modules", "src", "src/old"].map(skipsDir), [true, false, true]);
});

test("a pattern with many stars matches quickly", () => {
  assert.equal(compileIgnore([`${"*a".repeat(100)}[b]`]).ignores("a".repeat(250)), false);
  assert.throws(() => compileIgnore(Array<string>(3).fill("*?".repeat(2_000))), /more than 10000 wildcards/);
  assert.throws(() => compileIgnore(Array<string>(60).fill(`${"a".repeat(4_000)}*`)), /more than 200000 characters/);
});

test("random patterns match like regular expressions, and no skipped directory has an included file", () => {
  const random = seededRandom(18);
  const pathOf = (names: readonly string[]): string =>
    randomText(
      random,
      names.map((name) => `/${name}`),
      3,
    ).slice(1);
  const meanings: Readonly<Record<string, string>> = { "**/": "(.*/)?", "**": ".*", "*": "[^/]*", "?": "[^/]" };
  const fits = (pattern: string, path: string): boolean =>
    new RegExp(`^${pattern.replaceAll(/\*\*\/?|[*?!]/g, (sign) => meanings[sign] ?? "")}(/|$)`, "u").test(path);
  for (let round = 0; round < 3_000; round++) {
    const patterns = ["", "!", "", "!"].map(
      (sign) => sign + pathOf(["a", "b", "*", "**", "a*", "*b", "?", "[^a]", "[a-b]b"]),
    );
    const names = ["a", "b", "ab", "😀"];
    const folder = pathOf(names);
    const path = `${folder}/${pathOf(names)}`;
    const { ignores, skipsDir } = compileIgnore(patterns);
    const said = `${patterns.join(" ")}: ${path}`;
    for (const each of [folder, path])
      assert.equal(ignores(each), patterns.findLast((pattern) => fits(pattern, each))?.startsWith("!") === false, said);
    assert.ok(ignores(path) || !skipsDir(folder), said);
  }
});
