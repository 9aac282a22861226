// That no test file falls out of the tests: each belongs to one part, and what the quick selection names is there.

import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { test } from "node:test";
import { type FilesPart, PARTS, ROOT, filesOf, quickFilesOf } from "./parts.ts";

const parts = PARTS.filter((part): part is FilesPart => part.kind === "files");

test("every test file runs in exactly one part", () => {
  const wrong = globSync("**/*.test.*", { cwd: ROOT, exclude: ["node_modules", "dist"] }).flatMap((file) => {
    const owners = parts.filter((part) => filesOf(part).includes(file)).map(({ name }) => name);
    return owners.length === 1 ? [] : [`${file} runs in ${owners.join(" and ") || "no part: see test/parts.ts"}`];
  });
  assert.deepEqual(wrong, []);
});

test("each name of the quick selection is that of one file of its part", () => {
  const wrong = parts.flatMap((part) => {
    const names = Object.keys("only" in part.quick ? part.quick.only : part.quick.without);
    return names.filter((name) => filesOf(part).filter((file) => file.endsWith(`/${name}`)).length !== 1);
  });
  assert.deepEqual(wrong, []);
});

test("the quick selection has a container, and a whole cluster", () => {
  const quick = parts.flatMap((part) => quickFilesOf(part));
  for (const folder of ["test/unit/", "test/container/", "test/cluster/"])
    assert.ok(
      quick.some((file) => file.startsWith(folder)),
      folder,
    );
});

test("every file of a part with variants runs in at least one of them", (t) => {
  t.mock.property(process, "env", {});
  for (const part of parts) {
    const variants = part.variants?.();
    const left = filesOf(part).filter((file) => variants?.some(({ has }) => has(file)) === false);
    assert.deepEqual(left, []);
  }
});
