// The hash of a project's files decides whether an upgraded client redeploys the services that bind them.

import assert from "node:assert/strict";
import { chmodSync, linkSync, mkdtempDisposableSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { packFiles } from "../../../../deploy/client/operations/up/pack-files.ts";
import { scanFiles } from "../../../../deploy/client/operations/up/scan-files.ts";

test("an upload and a comparison both find the content that 0.4.0 stored", async () => {
  using dir = mkdtempDisposableSync(join(tmpdir(), "tsswarm-content-"));
  const { path } = dir;
  for (const [name, bytes] of Object.entries({ block: 512, empty: 0, large: 300_001 })) {
    writeFileSync(join(path, name), "x".repeat(bytes));
    chmodSync(join(path, name), 0o644);
  }
  linkSync(join(path, "large"), join(path, "same"));
  symlinkSync("block", join(path, "link"));
  for (const read of [packFiles, scanFiles])
    assert.equal(
      (await read(path, { projectDir: path })).content,
      "246fb71c5e42d62d1490828c0c83a5a338a9b1f90dfd2a41a01c99c01c3b04ed",
    );
});
