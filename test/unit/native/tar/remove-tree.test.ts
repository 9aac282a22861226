// Tests the removal of trees that hold a volume's files.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { linkSync, mkdirSync, mkdtempSync, readdirSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { removeLargeTree } from "../../../../native/tar/remove-tree.ts";

/** It has the directory "tree", and the file "kept/file". */
function rootOf(t: TestContext): string {
  const root = mkdtempSync(join(tmpdir(), "tsswarm-remove-"));
  t.after(() => rmSync(root, { recursive: true, force: true }));
  for (const name of ["tree", "kept"]) mkdirSync(join(root, name));
  writeFileSync(join(root, "kept/file"), "");
  return root;
}

test("a large tree is removed a few files at a time", async (t) => {
  const root = rootOf(t);
  for (let n = 0; n < 300; n++) linkSync(join(root, "kept/file"), Buffer.from(`${root}/tree/\xff${n}`, "latin1"));
  const removed = removeLargeTree(join(root, "tree")).then(() => true);
  let requests = 0;
  while (!(await Promise.race([removed, setImmediate(false)])))
    requests = Math.max(requests, process.getActiveResourcesInfo().filter((kind) => kind.startsWith("FSReq")).length);
  assert.ok(requests < 100, `${requests} requests at once`);
  assert.deepEqual(readdirSync(root), ["kept"]);
});

test("a tree may be missing or deeper than PATH_MAX, and its links are not followed", async (t) => {
  const root = rootOf(t);
  for (const name of ["link", "tree/link"]) symlinkSync(join(root, "kept"), join(root, name));
  execFileSync("mkdir", ["-p", `${"d".repeat(250)}/`.repeat(20)], { cwd: join(root, "tree") });
  for (const name of ["link", "tree", "missing"]) await removeLargeTree(join(root, name));
  assert.deepEqual(readdirSync(root, { recursive: true }), ["kept", "kept/file"]);
});
