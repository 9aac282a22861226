// Tests that a process survives errors of its log's output, and logs again once they are over.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";

const MODULE = new URL("../../../../proto/base/log-output.ts", import.meta.url).href;
const START = `const log = (await import("${MODULE}")).openLogOutput(); const turn = () => new Promise(setImmediate);`;

test("lines are dropped while the file cannot grow, and written once it can", async (t) => {
  const dir = mkdtempSync(join(tmpdir(), "tsswarm-log-"));
  t.after(() => rmSync(dir, { recursive: true }));
  const file = join(dir, "log");
  const script = `${START}
    for (let line = 0; line < 20; line++) { log("x".repeat(999) + "\\n"); process.stdout.write("x"); await turn(); }
    (await import("node:fs")).truncateSync(process.argv[1]);
    log("again\\n");`;
  // A limit on the file's size fails writes as a full disk does, and needs no mount.
  const command = 'ulimit -f 2 && exec "$0" --input-type=module -e "$1" "$2" >>"$2" 2>&1';
  const child = spawn("sh", ["-c", command, process.execPath, script, file], { env: {} });
  assert.deepEqual(await once(child, "exit"), [0, null]);
  assert.equal(readFileSync(file, "utf8"), "\nagain\n");
});

test("a closed pipe does not end the process", async () => {
  const script = `${START} for (let line = 0; line < 5; line++) { log("x"); process.stdout.write("x"); await turn(); }`;
  const child = spawn(process.execPath, ["--input-type=module", "-e", script]);
  child.stdout.destroy();
  child.stderr.destroy();
  assert.deepEqual(await once(child, "exit"), [0, null]);
});
