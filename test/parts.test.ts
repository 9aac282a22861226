// Every test file belongs to one part, and every file that the quick selection lists exists.

import assert from "node:assert/strict";
import { globSync } from "node:fs";
import { test } from "node:test";
import { type FilesPart, PARTS, ROOT, filesIn } from "./parts.ts";

const parts = PARTS.filter((part): part is FilesPart => part.kind === "files");

test("every test file runs in exactly one part", () => {
  const listed = parts.map((part) => ({ name: part.name, files: filesIn(part, "all") }));
  const wrong = globSync("**/*.test.*", { cwd: ROOT, exclude: ["node_modules", "dist"] }).flatMap((file) => {
    const owners = listed.filter(({ files }) => files.includes(file)).map(({ name }) => name);
    return owners.length === 1 ? [] : [`${file} runs in ${owners.join(" and ") || "no part: see test/parts.ts"}`];
  });
  assert.deepEqual(wrong, []);
});

test("each name in the quick selection matches one file of its part", () => {
  const wrong = parts.flatMap((part) => {
    const names = Object.keys("only" in part.quick ? part.quick.only : part.quick.without);
    const files = filesIn(part, "all");
    return names.filter((name) => files.filter((file) => file.endsWith(`/${name}`)).length !== 1);
  });
  assert.deepEqual(wrong, []);
});

test("the quick selection and the rest together run every file once", () => {
  for (const part of parts)
    assert.deepEqual([...filesIn(part, "quick"), ...filesIn(part, "rest")].sort(), filesIn(part, "all"));
});

test("the quick selection includes a container test and a cluster test", () => {
  const quick = parts.flatMap((part) => filesIn(part, "quick"));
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
    const left = filesIn(part, "all").filter((file) => variants?.some(({ has }) => has(file)) === false);
    assert.deepEqual(left, []);
  }
});
