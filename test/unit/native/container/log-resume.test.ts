// Tests resuming a log after a previous run or a power loss.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { resumeLog } from "../../../../native/container/log-resume.ts";

const dir = mkdtempSync(join(tmpdir(), "tsswarm-log-"));
after(() => rmSync(dir, { recursive: true }));

test("a log truncated at any byte resumes after its last complete line", async () => {
  const path = join(dir, "cut");
  assert.equal(await resumeLog(path), 1);
  writeFileSync(`${path}.1`, "# 1\n1 o F a\n");
  const text = "# 2\n1 o F # 9\n# 30\n1 e P b\n";
  for (let length = 0; length <= text.length; length++) {
    const lines = text.slice(0, length).match(/.*\n/g) ?? [];
    writeFileSync(path, text.slice(0, length));
    assert.equal(await resumeLog(path), [2, 2, 3, 30, 31][lines.length]);
    assert.equal(readFileSync(path, "utf8"), lines.join(""));
  }
});

test("finds the last line number when it spans two reads", async () => {
  const path = join(dir, "long");
  for (let shift = 0; shift < 24; shift++) {
    writeFileSync(path, `# 1\n1 o F a\n# 500\n${"1 o F a\n".repeat(32_765)}1 o F ${"x".repeat(shift)}\n`);
    assert.equal(await resumeLog(path), 500 + 32_766);
  }
});
