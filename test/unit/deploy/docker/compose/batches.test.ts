// Parsing in batches and our own block writer give the same results as the yaml package on a complete document.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Scalar, stringify } from "yaml";
import { parseInBatches } from "../../../../../deploy/docker/compose/text/batches.ts";
import { OPTIONS, blockYaml } from "../../../../../deploy/docker/compose/text/stringify.ts";
import { fc } from "../../../../support/fast-check.ts";
import { projectOf, web } from "./support/project.ts";

const numRuns = Number(process.env["TSSWARM_TEST_RUNS"] ?? 500);

const SAMPLE = `%YAML 1.2
---
a: &a 1 # one
    # indented
b:
  - c
  -
  - !reset [d, e: f, "g", *a, {h, i: j, k: , l: m},
     n, ? o, p,] # two

  - q: |
      text
    r: 'x'
    ? s
    ? t
    : u
    v:
  - - w
    - &x y
    - z
    - *x
# three
c: !override {a: 1, b: 2, c: [3], d: 4}
d:
e: >-
  text
f: g
---
- a
- b
- c
- d
`;
const INSERTS = ["", ..."\n\t -:,?[]{}#&*!|'\"".split(""), "\n  ", ": ", "- ", " # c\n", "\n# c\n", "%TAG ! a\n"];

/** The contents of each document, up to the first error. */
function outcome(text: string, batchLexemes: number): readonly unknown[] {
  const { contents, documents } = parseInBatches(text, () => undefined, batchLexemes);
  const broken = documents.find(({ errors }) => errors.length > 0);
  const valid = contents.slice(0, broken && documents.indexOf(broken));
  return [...valid, broken?.errors[0]?.message, broken?.errors[0]?.pos[0]];
}

test("batches of any size give the same nodes or the same first error", async () => {
  assert.equal(outcome(SAMPLE, 1).length, 4, "both documents of the sample are valid");
  const edit = fc.tuple(fc.noBias(fc.nat(SAMPLE.length)), fc.nat(2), fc.constantFrom(...INSERTS));
  const same = fc.property(fc.array(edit, { maxLength: 3 }), fc.integer({ min: 1, max: 30 }), (edits, batch) => {
    const text = edits.reduce((old, [at, cut, added]) => old.slice(0, at) + added + old.slice(at + cut), SAMPLE);
    assert.deepEqual(outcome(text, batch), outcome(text, Infinity), text);
  });
  await fc.assert(same, { numRuns });
});

test("the documents of a long file hold only its last items, also after errors", () => {
  for (const text of ["- a\n".repeat(5_000), `[${"a,".repeat(5_000)}]`, "a: @\n".repeat(5_000)]) {
    const contents = parseInBatches(text, () => undefined).documents[0]?.contents;
    assert.ok(contents && "items" in contents && contents.items.length < 1_000, text.slice(0, 9));
  }
});

test("a long file is repaired, and its errors have their line", () => {
  const items = "  - a\n".repeat(2_000);
  assert.equal(projectOf(`${web()}x-a:\n${items}  - [a,\nb]\n${items}`).reading.dialect, "stack");
  assert.throws(() => projectOf(`x-a:\n${items}  - a: b: c\n${items}`), /:2002: invalid YAML: Nested mappings/);
  const keys = Array.from({ length: 2_000 }, (_, index) => `  k${index}: a\n`).join("");
  assert.throws(() => projectOf(`x-a:\n${keys}x-b: *b`), /:2002: invalid YAML: anchor &b/);
  assert.throws(() => projectOf(`x-a:\n${items}  - *b\n${items}x-b: &b c`), /:2002: invalid YAML: anchor &b/);
});

test("a collection that spans lines is no key, although its line breaks were in a batch", () => {
  const text = "a: b\n[c,\n d, e, f, g]: h";
  assert.deepEqual(outcome(text, 1), ["Implicit keys need to be on a single line", 5]);
});

test("a tag directive applies to all of a long document", () => {
  const text = `%TAG !e! tag:e,2000:\n---\n${"- !e!a b\n".repeat(20)}`;
  assert.deepEqual(outcome(text, 1), outcome(text, Infinity));
});

test("values are written as the yaml package writes them", async () => {
  const unit = fc.constantFrom(...INSERTS, "a", "y", "1", "---", "<<", "\u0001", "k".repeat(1_024));
  const word = fc.constantFrom(..."y N Yes no ON off true False null e1 E-1 e a-b a.b".split(" "));
  const text = fc.oneof(fc.string({ unit, maxLength: 4 }), word);
  const quoted = text.map((each) => Object.assign(new Scalar(each), { type: Scalar.QUOTE_DOUBLE }));
  const { map } = fc.letrec((tie) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      text,
      quoted,
      fc.oneof(fc.integer(), fc.double(), fc.boolean(), fc.constant(null)),
      fc.array(tie("value"), { maxLength: 3 }),
      tie("map"),
    ),
    map: fc.array(fc.tuple(fc.oneof(text, quoted), tie("value")), { maxLength: 3 }).map((entries) => new Map(entries)),
  }));
  await fc.assert(
    fc.property(map, (value) => assert.equal(blockYaml(value), stringify(value, OPTIONS))),
    { numRuns },
  );
});

test("a variable may be named __proto__, and a list repeats one only with the same value", () => {
  const read = (entries: string): readonly unknown[] => {
    const { model, reading } = projectOf(web(`environment: ${entries}`));
    return [reading.dialect, Object.entries(model.services?.["web"]?.environment ?? {}).join(";")];
  };
  assert.deepEqual(read("{__proto__: a}"), ["stack", "__proto__,a"]);
  assert.deepEqual(read("[__proto__=a, __proto__=b]"), ["stack", "__proto__,b"]);
  assert.deepEqual(read("[A=a, A=b, A=a]"), ["compose", "A,a"]);
});
