// Checks the GitHub workflows with actionlint, which the cluster profile of the set-up script installs.

import assert from "node:assert/strict";
import { existsSync, globSync } from "node:fs";
import { test } from "node:test";
import { cachePath } from "../support/setup-cache.ts";
import { ROOT } from "../support/source-tree.ts";
import { runProgram } from "./support/program.ts";

test("actionlint accepts the workflows, their use of the local action, and the examples", async () => {
  const path = cachePath("actionlint/bin/actionlint");
  assert.ok(existsSync(path), 'actionlint is missing: install micromamba, and run "node deploy/setup.mjs cluster"');
  const files = globSync([".github/workflows/*.yml", "docs/examples/github/*.yml"], { cwd: ROOT });
  assert.deepEqual(await runProgram(["env", "-C", ROOT, path, ...files]), { code: 0, stdout: "", stderr: "" });
});
