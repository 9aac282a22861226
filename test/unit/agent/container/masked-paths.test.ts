// Tests which of the host's CPU paths are hidden from containers.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { hostMaskedPaths } from "../../../../agent/container/spec/masked-paths.ts";

test("masks the thermal data of each CPU that has it", async (t) => {
  const folder = mkdtempSync(join(tmpdir(), "tsswarm-cpus-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  for (const path of ["cpu0/thermal_throttle", "cpu1", "cpu12/thermal_throttle", "cpufreq/thermal_throttle"])
    mkdirSync(join(folder, path), { recursive: true });
  assert.deepEqual([...(await hostMaskedPaths(folder))].sort(), [
    "/sys/devices/system/cpu/cpu0/thermal_throttle",
    "/sys/devices/system/cpu/cpu12/thermal_throttle",
  ]);
  for (const path of await hostMaskedPaths())
    assert.match(path, /^\/sys\/devices\/system\/cpu\/cpu\d+\/thermal_throttle$/);
});
