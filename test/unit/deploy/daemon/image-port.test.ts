// Tests which image port a daemon chooses, with and without dockerd, on new and upgraded nodes.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { chooseImagePort, releaseDefaultImagePort } from "../../../../deploy/daemon/images/image-port.ts";
import { parseDaemonOptions } from "../../../../deploy/daemon/settings/options.ts";
import { migrateNodeFiles } from "../../../../deploy/daemon/migrations/run.ts";
import { isInstalled } from "../../../../proto/base/installed.ts";

function stateDir(t: TestContext): string {
  const dir = mkdtempSync(join(tmpdir(), "image-port-"));
  t.after(() => rmSync(dir, { recursive: true }));
  return dir;
}

async function start(dir: string, hasDockerd: boolean, ...flags: string[]): Promise<number> {
  await migrateNodeFiles(dir);
  return chooseImagePort(parseDaemonOptions(["--state-dir", dir, ...flags]), { hasDockerd });
}

test("a new node leaves 7946 to dockerd, even one installed later, unless the flag says otherwise", async (t) => {
  const dir = stateDir(t);
  assert.equal(await start(dir, false), 7946);
  mkdirSync(join(dir, "node"));
  assert.equal(await start(dir, true), 7947);
  assert.equal(await start(dir, true, "--image-port", "7946"), 7946);
  assert.equal(await start(dir, true, "--image-port", "0"), 0);
});

test("a node upgraded from 0.2.0 keeps 7946 until it finds the port taken", async (t) => {
  const dir = stateDir(t);
  mkdirSync(join(dir, "node"));
  writeFileSync(join(dir, "level.json"), '{"needsLevel":1,"writtenBy":"0.2.0"}\n');
  assert.deepEqual([await start(dir, true), await start(dir, true)], [7946, 7946]);
  await releaseDefaultImagePort(dir);
  assert.equal(await start(dir, true), 7947);
});

test("a node upgraded from 0.1.0 had no image port to keep", async (t) => {
  const dir = stateDir(t);
  mkdirSync(join(dir, "node"));
  assert.deepEqual([await start(dir, true), await start(dir, true)], [7947, 7947]);
});

test("dockerd is found in PATH", (t) => {
  const dir = stateDir(t);
  writeFileSync(join(dir, "dockerd"), "");
  assert.ok(isInstalled("dockerd", { PATH: `/nowhere:${dir}` }));
});
