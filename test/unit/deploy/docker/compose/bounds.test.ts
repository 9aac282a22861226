// Checks that small files with a huge or endless expansion are rejected with their location, and that legitimately
// large files are accepted. Nothing is timed, because without its limit a case would never finish.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Lexer } from "yaml";
import { valueCounter } from "../../../../../deploy/docker/compose/text/count.ts";
import { documentsOf } from "../../../../../deploy/docker/compose/text/tree.ts";
import { type Texts, projectOf, shop, web } from "./support/project.ts";
import { PLACE } from "./support/suite.ts";

function lines(count: number, line: (index: number) => string): string {
  return Array.from({ length: count }, (_, index) => `${line(index)}\n`).join("");
}

const doublingIncludes = Array.from(
  { length: 30 },
  (_, n) => [`${n}.yml`, `include: [${n + 1}.yml, ${n + 1}.yml]`] as const,
);

const ENDLESS: readonly (readonly [string, Texts, RegExp])[] = [
  [
    "aliases that double",
    `x-0: &a0 [a]\n${lines(40, (n) => `x-${n + 1}: &a${n + 1} [*a${n}, *a${n}]`)}`,
    /more than 500000 values/,
  ],
  [
    "aliases of a long text",
    `x-0: &a ${"a".repeat(100_000)}\nx-1: [${"*a,".repeat(1_000)}]`,
    /more than 500000 values/,
  ],
  [
    "aliases of a long key",
    `x-0: &a {${"a".repeat(100_000)}: 1}\nx-1: [${"*a,".repeat(1_000)}]`,
    /more than 500000 values/,
  ],
  ["an alias within its anchor", "x-a: &a [*a]", /anchor &a is not defined before this alias/],
  [
    "aliases that nest",
    `x-0: &a0 [a]\n${lines(200, (n) => `x-${n + 1}: &a${n + 1} [*a${n}]`)}`,
    /nested more than 100/,
  ],
  ["brackets that nest", `x-a: ${"[".repeat(20_000)}${"]".repeat(20_000)}`, /nested/],
  ["defaults that nest", web(`user: ${"${A:-".repeat(100)}${"}".repeat(100)}`), /nested more than 32/],
  [
    "variables that double",
    { "compose.yml": web("env_file: [{path: e}]"), e: `A=a\n${"A=$A$A\n".repeat(60)}` },
    /more than|longer than/,
  ],
  [
    "includes in a circle",
    { "compose.yml": "include: [a.yml]", "a.yml": "include: [compose.yml]" },
    /compose.yml -> a.yml -> compose.yml/,
  ],
  [
    "includes that double",
    { "compose.yml": "include: [0.yml]", ...Object.fromEntries(doublingIncludes), "30.yml": web() },
    /more than 500000 values/,
  ],
  ["extends in a circle", `${web("extends: a")}  a: {extends: web}`, /web in compose.yml -> a in compose.yml -> web/],
];

for (const [what, texts, message] of ENDLESS)
  test(`rejects ${what}`, () => {
    assert.throws(
      () => projectOf(texts, { isUp: /^(includes|extends) /.test(what) }),
      (error: Error) => PLACE.test(error.message) && message.test(error.message),
    );
  });

test("accepts 500 services that share 100 variables and depend on each other", () => {
  const shared = `x-env: &env\n${lines(100, (n) => `  V${n}: value`)}`;
  const services = lines(500, (n) => `  s${n}: {image: x, environment: *env, depends_on: [s${n + 1}, s${n + 2}]}`);
  const { spec } = shop(`${shared}services:\n${services}`);
  assert.equal(spec.services.filter((each) => each.spec?.task?.container?.env.length === 100).length, 500);
});

test("counts values, but not the punctuation in scalars and comments", () => {
  for (const [text, values] of [
    ["a: 1\nb:\n  - c\n  - d: e\n", 5],
    ["a: [b, {c: d, e: f}]", 5],
    ["a: |\n  - b: [c, d]\n  - e\nf: '[g, h]' # i: [j]\nk: -l, m", 3],
    ['"a" "b" "c" ]', 3],
  ] as const) {
    let counted = 0;
    const count = valueCounter(() => (counted += 1));
    for (const lexeme of new Lexer().lex(text)) count(lexeme);
    assert.equal(counted, values, text);
  }
});

test("stops parsing at the first value over the limit", () => {
  let counted = 0;
  const onValue = (): void => {
    counted += 1;
    if (counted > 100) throw new Error("too many");
  };
  assert.throws(() => documentsOf({ file: "a", text: "- a\n".repeat(1_000) }, { valuesMax: 100, onValue }), /too many/);
  assert.equal(counted, 101);
});

test("services that a profile disables do not count toward the limit of a stack", () => {
  const services = lines(2_001, (n) => `  s${n}: {image: x${n === 0 ? "" : ", profiles: [p]"}}`);
  assert.equal(shop(`services:\n${services}`, { name: "shop" }).spec.services.length, 1);
  assert.throws(() => shop(`services:\n${services}`, { name: "shop", profiles: ["p"] }), /at most 2000 services/);
});

test("stops reading secrets once the stack is too large", () => {
  const text = `${web()}secrets:\n${lines(300, (n) => `  s${n}: {file: s${n}}`)}`;
  const [content, read] = [Buffer.alloc(256 * 1_024), new Set<string>()];
  const bytes = (path: string): Buffer => {
    read.add(path);
    return content;
  };
  assert.throws(() => shop(text, { files: { text: () => text, bytes } }), /64 MiB in total/);
  assert.equal(read.size, 257);
});
