// Tests that a job fails in the cases where Node's test runner exits with 0.

import assert from "node:assert/strict";
import { mkdtempDisposableSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { PARTS } from "../parts.ts";
import { execute } from "./execute.ts";
import { jobsOf } from "./jobs.ts";
import { summarize } from "./summary.ts";

const unit = PARTS.find(({ name }) => name === "unit") ?? assert.fail();
const PASS = 'test("passes", () => {});';
const FAIL = 'test("fails", () => { throw new Error("the cause"); });';
const EXIT = `${PASS} test("exits", () => new Promise(() => setTimeout(process.exit, 300, 0)));`;

for (const [what, isolation, code, failed] of [
  ["passes", "process", PASS, 0],
  ["fails", "process", FAIL, 1],
  ["has no test", "process", "", 1],
  ["exits early", "process", EXIT, 1],
  ["passes", "none", PASS, 0],
  ["exits early", "none", EXIT, 1],
  ["throws after its first test", "none", `${PASS} throw new Error();`, 1],
  ["fails in a hook", "none", `${PASS} test.after(() => { throw new Error(); });`, 1],
  ["throws after the summary", "none", `${PASS} process.on("exit", () => { throw new Error(); });`, 1],
  ["leaves a rejection unhandled", "none", 'test("rejects", () => void Promise.reject(new Error()));', 1],
] as const)
  test(`with isolation "${isolation}", a file that ${what} counts as ${failed} failed`, async (t) => {
    using dir = mkdtempDisposableSync(join(tmpdir(), "tsswarm-job-"));
    const file = join(dir.path, "one.test.mjs");
    writeFileSync(file, `import { test } from "node:test"; ${code}`);
    const job = jobsOf({ ...unit, patterns: [file] }, "full")[0] ?? assert.fail();
    t.mock.method(console, "log", () => undefined);
    const result = await execute(isolation === "none" ? job : { ...job, words: [file] }, t.signal);
    assert.equal(result.failed, failed);
    if (code === FAIL)
      assert.match(summarize([job], [result]), /\nFAILED .*\nfails: Error: the cause\n +at .*one\.test/);
  });
