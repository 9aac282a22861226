// Checks that every symbol that is looked up by name, or that koffi links to, exists in glibc 2.28, which Node
// requires.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync, readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import "../../../native/ffi.ts";

const OLDEST = 28;

/** Returns the path of a library that this process has loaded. */
function loaded(name: string): string {
  const maps = readFileSync("/proc/self/maps", "utf8");
  const path = maps.split("\n").find((line) => line.endsWith(`/${name}`));
  assert.ok(path !== undefined, `${name} is loaded`);
  return path.slice(path.indexOf("/"));
}

/** Returns a library's dynamic symbols, each with the glibc version that introduced it (the x of 2.x). */
function versions(library: string): readonly { readonly name: string; readonly version: number }[] {
  const table = execFileSync("objdump", ["-T", library], { encoding: "utf8", maxBuffer: 1 << 26 });
  const entries = [...table.matchAll(/\s\(?GLIBC_2\.(\d+)[.\d]*\)?\s+(\w+)$/gm)];
  return entries.map(([, version, name = ""]) => ({ name, version: Number(version) }));
}

/** Returns the function names in the prototypes passed to koffi. */
function lookedUp(): readonly string[] {
  const folder = join(import.meta.dirname, "../../../native");
  return readdirSync(folder, { recursive: true, encoding: "utf8" })
    .filter((name) => name.endsWith(".ts"))
    .map((name) => readFileSync(join(folder, name), "utf8"))
    .filter((source) => source.includes("libc<") || source.includes("lib.func("))
    .flatMap((source) => [...source.matchAll(/"(?:const )?(?:int|long|char|void) \*?(\w+)\([^"]*\)"/g)])
    .map(([, name = ""]) => name);
}

test("every function that is looked up by name is in glibc 2.28", () => {
  // A symbol that has changed since is listed once for each of its versions.
  const library = new Set(
    versions(loaded("libc.so.6"))
      .filter(({ version }) => version <= OLDEST)
      .map(({ name }) => name),
  );
  const names = lookedUp();
  assert.ok(names.length > 40, `${names.length} prototypes are found`);
  assert.ok(names.includes("strerror") && names.includes("syscall"));
  assert.deepEqual(
    names.filter((name) => !library.has(name)),
    [],
  );
});

test("koffi is linked to nothing newer than glibc 2.28", () => {
  const needed = versions(loaded("koffi.node"));
  assert.ok(needed.length > 20);
  assert.deepEqual(
    needed.filter(({ version }) => version > OLDEST),
    [],
  );
});
