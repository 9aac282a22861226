// Which files mean that a host needs a reboot.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempDisposableSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { isRebootRequired } from "../../../../../deploy/daemon/maintenance/reboot-required.ts";

const HOUR_MS = 3_600_000;

for (const [file, expected] of [
  ["run/reboot-required", [true, true, true]],
  ["boot/vmlinuz-5.14.0-503.el9.x86_64", [true, false, false]],
  ["usr/lib64/libc.so.6", [true, false, false]],
  ["boot/vmlinuz-0-rescue-1f2e", [false, false, false]],
] as const)
  test(`${file}, installed since the boot, before it, and in the future`, async () => {
    using root = mkdtempDisposableSync(join(tmpdir(), "tsswarm-host-"));
    const path = join(root.path, file);
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, "");
    utimesSync(path, 0, 0);
    const after = (hours: number) =>
      isRebootRequired(root.path, { nowMs: Date.now() + hours * HOUR_MS, uptimeMs: 2 * HOUR_MS });
    assert.deepEqual(await Promise.all([1, 3, -1].map(after)), expected);
  });
