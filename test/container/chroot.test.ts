// Reruns the exec and volume tests with the daemon in a chroot, as in a rescue system. Containers and execs must get
// the container's root, and volumes must get the image's content.

import assert from "node:assert/strict";
import { mkdtempSync, rmdirSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { runProgram } from "../cluster/support/program.ts";

const root = mkdtempSync(join(tmpdir(), "chroot-"));
after(() => rmdirSync(root));

/** The setup for each kind of root. It disappears with its mount namespace. */
const ROOTS = {
  "a mount": 'mount --rbind / "$1"',
  "a folder within a mount": [
    'mount -t tmpfs none "$1" && mkdir "$1/root" && root=$1/root',
    'for path in /*; do [ -d "$path" ] && [ ! -L "$path" ] && mkdir "$root$path" && mount --rbind "$path" "$root$path"; done',
    'for path in /*; do if [ -L "$path" ]; then cp -P "$path" "$root$path"; fi; done',
    'shift; set -- "$root" "$@"',
  ].join("\n"),
};

const FILES = ["shim-exec.test.ts", "volumes.test.ts"].map((name) => join(import.meta.dirname, name));

describe("in a chroot", { concurrency: true }, () => {
  for (const [kind, make] of Object.entries(ROOTS))
    test(`exec and volumes work when the daemon's root is ${kind}`, async () => {
      const script = `mount --make-rprivate /\n${make}\nunset NODE_TEST_CONTEXT\nexec chroot "$@"`;
      const words = ["unshare", "--mount", "sh", "-c", script, "sh", root, process.execPath, "--test", ...FILES];
      const run = await runProgram(words, { timeoutMs: 300_000 });
      assert.equal(run.code, 0, `${run.stdout}${run.stderr}`);
      assert.match(run.stdout, /^(# |ℹ )pass [1-9]/m);
    });
});
