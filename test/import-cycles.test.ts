// Forbids import cycles between source files. Type imports count too: files in a cycle cannot be read or moved alone.

import assert from "node:assert/strict";
import { test } from "node:test";
import { readSources } from "./support/source-tree.ts";

/** Returns one cycle, as "a -> b -> a", for each import that closes one. */
function findCycles(imports: ReadonlyMap<string, readonly string[]>): string[] {
  const cycles: string[] = [];
  const visited = new Set<string>();
  const visit = (file: string, importers: readonly string[]): void => {
    const start = importers.indexOf(file);
    if (start >= 0) cycles.push([...importers.slice(start), file].join(" -> "));
    if (visited.has(file)) return;
    visited.add(file);
    for (const imported of new Set(imports.get(file))) visit(imported, [...importers, file]);
  };
  for (const file of imports.keys()) visit(file, []);
  return cycles;
}

test("the detector reports each cycle, and no file that is merely imported twice", () => {
  const cyclesOf = (graph: Record<string, string[]>) => findCycles(new Map(Object.entries(graph)));
  assert.deepEqual(cyclesOf({ a: ["b", "c"], b: ["d"], c: ["d", "node:fs"], d: [] }), []);
  assert.deepEqual(cyclesOf({ a: ["b"], b: ["c"], c: ["d"], d: ["b", "b"] }), ["b -> c -> d -> b"]);
  assert.deepEqual(cyclesOf({ a: ["a"], b: ["c"], c: ["a", "b"] }), ["a -> a", "b -> c -> b"]);
});

test("source files have no import cycles", () => {
  const sources = readSources(/^(?!test\/|proto\/gen\/).*\.tsx?$/);
  const cycles = findCycles(new Map(sources.map(({ path, imports }) => [path, imports])));
  assert.ok(cycles.length === 0, `import cycles (move the shared code to its own file):\n${cycles.join("\n")}`);
});

test("C programs share code only through native/common", () => {
  const sources = readSources(/^native\/.*\.[ch]$/);
  const crossing = sources.filter(({ text }) => /#include "\.\.\/(?!common\/)/.test(text)).map(({ path }) => path);
  assert.deepEqual(crossing, []);
});
