// The committed CLI reference matches the definitions of the commands.

import assert from "node:assert/strict";
import { mkdirSync, readFileSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "node:test";
import { cliReference } from "../../support/docs/cli-reference.ts";
import { ROOT } from "../../support/source-tree.ts";

const DIRECTORY = join(ROOT, "docs/reference/cli");
const REGENERATE = `UPDATE_GENERATED=1 node --test ${relative(ROOT, import.meta.filename)}`;

test("the committed CLI reference is up to date", async () => {
  const pages = await cliReference(REGENERATE);
  if (process.env["UPDATE_GENERATED"] === "1") {
    rmSync(DIRECTORY, { recursive: true, force: true });
    mkdirSync(DIRECTORY);
    for (const [name, text] of pages) writeFileSync(join(DIRECTORY, name), text);
  }
  const committed = new Map(readdirSync(DIRECTORY).map((name) => [name, readFileSync(join(DIRECTORY, name), "utf8")]));
  const names = new Set([...pages.keys(), ...committed.keys()]);
  const stale = [...names].filter((name) => pages.get(name) !== committed.get(name));
  assert.ok(stale.length === 0, `docs/reference/cli is out of date (${stale.join(", ")}). Run: ${REGENERATE}`);
});
