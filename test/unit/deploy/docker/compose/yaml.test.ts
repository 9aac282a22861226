// Tests long YAML files and unusual keys.

import assert from "node:assert/strict";
import { test } from "node:test";
import { projectOf, web } from "./support/project.ts";

test("a long file is repaired, and its errors have their line", () => {
  const items = "  - a\n".repeat(2_000);
  assert.equal(projectOf(`${web()}x-a:\n${items}  - [a,\nb]\n${items}`).reading.composeOnly.first, undefined);
  assert.throws(() => projectOf(`x-a:\n${items}  - a: b: c\n${items}`), /:2002: invalid YAML: Nested mappings/);
  const keys = Array.from({ length: 2_000 }, (_, index) => `  k${index}: a\n`).join("");
  assert.throws(() => projectOf(`x-a:\n${keys}x-b: *b`), /:2002: invalid YAML: anchor &b/);
  assert.throws(() => projectOf(`x-a:\n${items}  - *b\n${items}x-b: &b c`), /:2002: invalid YAML: anchor &b/);
});

test("a collection that spans lines is no key", () => {
  assert.throws(
    () => projectOf("a: b\n[c,\n d, e, f, g]: h"),
    /:2: invalid YAML: Implicit keys need to be on a single line/,
  );
});

test("a variable may be named __proto__, and a list repeats one only with the same value", () => {
  const read = (entries: string): readonly unknown[] => {
    const { model, reading } = projectOf(web(`environment: ${entries}`));
    return [
      reading.composeOnly.first === undefined ? "stack" : "compose",
      Object.entries(model.services?.["web"]?.environment ?? {}).join(";"),
    ];
  };
  assert.deepEqual(read("{__proto__: a}"), ["stack", "__proto__,a"]);
  assert.deepEqual(read("[__proto__=a, __proto__=b]"), ["stack", "__proto__,b"]);
  assert.deepEqual(read("[A=a, A=b, A=a]"), ["compose", "A,a"]);
});
