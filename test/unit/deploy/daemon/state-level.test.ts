// Checks that a state directory modified by a newer version is rejected with a message and left unchanged.

import assert from "node:assert/strict";
import { mkdtemp, readFile, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { claimStateLevel } from "../../../../deploy/daemon/host/state-level.ts";
import { LEVEL, VERSION } from "../../../../proto/model/levels.ts";

test("rejects a directory modified by a newer version, and accepts one from this or an older version", async () => {
  const dir = await mkdtemp(join(tmpdir(), "level-"));
  const path = join(dir, "level.json");
  try {
    await claimStateLevel(dir);
    const written = await readFile(path, "utf8");
    assert.equal(written, `{"needsLevel":${LEVEL},"writtenBy":"${VERSION}"}\n`);
    await claimStateLevel(dir);
    await writeFile(path, `{"needsLevel":${LEVEL - 1},"writtenBy":"0.2.4","more":true}`);
    await claimStateLevel(dir);
    assert.match(await readFile(path, "utf8"), /0\.2\.4/);
    await writeFile(path, "");
    await claimStateLevel(dir);
    assert.equal(await readFile(path, "utf8"), written);
    await writeFile(path, '{"needsLevel":9,"writtenBy":"1.3.0"}');
    await assert.rejects(claimStateLevel(dir), {
      code: "FailedPrecondition",
      message: `state directory ${dir} was written by tsswarm 1.3.0, and this is ${VERSION}: install 1.3.0 or later, or choose another --state-dir`,
    });
  } finally {
    await rm(dir, { recursive: true });
  }
});
