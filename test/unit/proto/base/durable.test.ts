// Atomic file replacement.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, readdirSync, rmSync, statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { writeAtomic } from "../../../../proto/base/durable.ts";

const base = mkdtempSync(join(tmpdir(), "durable-"));
after(() => rmSync(base, { recursive: true }));

function oldFile() {
  const dir = mkdtempSync(join(base, "case-"));
  const path = join(dir, "file");
  writeFileSync(path, "old", { mode: 0o644 });
  return { dir, path };
}

test("the file is replaced by a private one, and no temporary file remains", async () => {
  for (const sync of [true, false, "data"] as const) {
    const { dir, path } = oldFile();
    await writeAtomic(path, "new", { sync });
    assert.deepEqual([readFileSync(path, "utf8"), statSync(path).mode & 0o777], ["new", 0o600]);
    assert.deepEqual(readdirSync(dir), ["file"]);
  }
});

test("a write that fails halfway leaves the old content", async () => {
  const { path } = oldFile();
  async function* failing() {
    yield await Promise.resolve(Buffer.from("half"));
    throw new Error("source failed");
  }
  await assert.rejects(writeAtomic(path, failing(), { sync: true }), /source failed/);
  assert.equal(readFileSync(path, "utf8"), "old");
});

test("an exclusive write does not follow a symlink at the temporary path", async () => {
  const [{ path }, other] = [oldFile(), oldFile()];
  symlinkSync(other.path, `${path}.tmp`);
  await writeAtomic(path, "new", { sync: false, exclusive: true });
  assert.deepEqual([readFileSync(path, "utf8"), readFileSync(other.path, "utf8")], ["new", "old"]);
});
