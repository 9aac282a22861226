// Tests output write errors: `tsswarm save web:1 > web.tar` on a full disk must not look like a success.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const PROGRAM = fileURLToPath(new URL("../../../../deploy/cli/main.ts", import.meta.url));

const run = (output: string): { readonly status: number | null; readonly stderr: string } => {
  const script = `set -o pipefail; "$0" "$1" --help ${output}`;
  return spawnSync("bash", ["-c", script, process.execPath, PROGRAM], { encoding: "utf8" });
};

test("a full disk is a failure, but a closed pipe is not", () => {
  const { status, stderr } = run("> /dev/full");
  assert.equal(status, 1);
  assert.match(stderr, /^cannot write the output: .*no space left on device/);
  const left = run("| true");
  assert.deepEqual([left.status, left.stderr], [0, ""]);
});
