// Tests which parts `npm run test:changed` selects, and that its map of directories is complete.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { PARTS } from "../parts.ts";
import { projectFiles } from "../support/source-tree.ts";
import { affectedParts, changedFiles, directoryOf, mappedParts } from "./changed.ts";
import { ALWAYS, DIRECTORIES } from "./directories.ts";

const names = PARTS.map(({ name }) => name);
const extraParts = (file: string) => affectedParts([file]).filter((name) => !ALWAYS.includes(name));

test("test/runner/directories.ts has every directory, and only directories and parts that exist", () => {
  const files = projectFiles();
  const directories = new Set(files.map(directoryOf));
  assert.deepEqual(
    {
      missing: [...new Set(files.filter((file) => mappedParts(file) === undefined).map(directoryOf))],
      removed: Object.keys(DIRECTORIES).filter((directory) => !directories.has(directory)),
      unknown: [ALWAYS, ...Object.values(DIRECTORIES)].flat().filter((name) => !names.includes(name)),
    },
    { missing: [], removed: [], unknown: [] },
  );
});

test("a change selects parts by its directory, by imports, and by the guides that tests follow", () => {
  assert.deepEqual(affectedParts([]), []);
  assert.deepEqual(affectedParts(["CONTRIBUTING.md"]), ALWAYS);
  assert.deepEqual(extraParts("agent/redis/new.ts"), ["container", "cluster", "security"]);
  assert.deepEqual(extraParts("test/faults/five.test.ts"), ["faults"]);
  assert.ok(extraParts("test/cluster/support/cluster-view.ts").includes("volumes"));
  assert.ok(extraParts("docs/guide/volume-plugins.md").includes("volumes"));
  assert.deepEqual(affectedParts(["manager/unmapped/new.ts"]), names);
});

test("changes include commits, renames, edits and new files, but not later commits of the base", () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "tsswarm-changed-"));
  const script = `git init -q -b main
    commit() { git add -A; git -c user.name=test -c user.email=test@example.com commit -qm change; }
    for name in same old edited; do echo $name > $name; done; commit; git branch topic
    touch later; commit; git checkout -q topic
    mv old renamed; commit; echo more >> edited; touch "néw file"`;
  execFileSync("sh", ["-ec", script], { cwd: dir.path, env: { PATH: process.env["PATH"] } });
  assert.deepEqual(changedFiles("main", dir.path), ["edited", "old", "renamed", "néw file"]);
  assert.throws(() => changedFiles("absent", dir.path));
});
