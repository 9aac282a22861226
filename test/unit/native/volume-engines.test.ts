// Tests that btrfs counts as available only with the kernel's support.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { release, tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { volumeEngines } from "../../../native/volume-engines.ts";

test("btrfs needs a kernel that has it or can load it", (t) => {
  const root = mkdtempSync(join(tmpdir(), "volume-engines-"));
  t.after(() => rmSync(root, { recursive: true }));
  const hasBtrfs = (filesystems: string): boolean => {
    writeFileSync(join(root, "proc/filesystems"), filesystems);
    return volumeEngines({ PATH: root }, root).btrfs;
  };
  mkdirSync(join(root, "proc"));
  writeFileSync(join(root, "btrfs"), "");
  assert.deepEqual([hasBtrfs("\text4\n"), hasBtrfs("\text4\n\tbtrfs\n")], [false, true]);
  mkdirSync(join(root, "lib/modules", release(), "kernel/fs/btrfs"), { recursive: true });
  assert.equal(hasBtrfs("\text4\n"), true);
});
