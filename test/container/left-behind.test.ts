// A test that fails before stopping its helper processes must still exit, and they with it. One hung file would block
// the whole run.

import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { test } from "node:test";

const PROGRAMS = {
  "mesh-peer.ts": "MeshPeer",
  "network-peer.ts": "Peer",
} as const;

for (const [file, name] of Object.entries(PROGRAMS)) {
  test(`a ${name} that is never stopped exits with its parent`, { timeout: 30_000 }, () => {
    const url = JSON.stringify(new URL(`./support/${file}`, import.meta.url).href);
    const script = `const { ${name} } = await import(${url}); console.log((await ${name}.start({})).pid);`;
    const { stdout, status } = spawnSync(process.execPath, ["--input-type=module", "-e", script], {
      encoding: "utf8",
      timeout: 20_000,
    });
    assert.equal(status, 0);
    assert.match(stdout, /^\d+\n$/);
    const deadlineMs = performance.now() + 5_000;
    while (existsSync(`/proc/${stdout.trim()}`)) assert.ok(performance.now() < deadlineMs, "it is still there");
  });
}
