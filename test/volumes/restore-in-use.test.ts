// Restores of a volume that containers use, on real nodes.

import assert from "node:assert/strict";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { openTestLab } from "../cluster/support/test-lab.ts";
import { eventually } from "../cluster/support/timeouts.ts";

const lab = await openTestLab({ name: "inuse", managers: 1, workers: 1 });
const run = (line: string): Promise<string> => lab.run(...line.split(" "));
const IN_VOLUME = "run --rm -v data:/d tsswarm/demo:1";
/** Keeps a restore waiting until the test lets the task exit. */
const SLOW_TO_STOP = "trap 'touch /s/stopping; until [ -e /s/go ]; do sleep 0.1; done; exit' TERM; sleep 1000 & wait";

/** Returns the first command that the error suggests. */
async function fails(line: string, expected: RegExp): Promise<string> {
  const { code, stderr } = await lab.tsswarm("m1", line.split(" "));
  assert.match(stderr, expected);
  assert.notEqual(code, 0);
  return /"tsswarm ([^"]+)"/.exec(stderr)?.[1] ?? "";
}

test("a standalone container fails a restore on its own node and on another", async () => {
  mkdirSync(`${lab.scratch}/disk`);
  writeFileSync(`${lab.scratch}/passphrase`, "correct horse\n");
  await run(`volume destination add disk ${lab.scratch}/disk --passphrase-file ${lab.scratch}/passphrase`);
  await run(`${IN_VOLUME} touch /d/saved`);
  const mounts = ["--mount=src=data,dst=/d", `--mount=type=bind,src=${lab.scratch},dst=/s`];
  await lab.create("db", "--stop-grace-period=2m", ...mounts, "tsswarm/demo:1", "sh", "-c", SLOW_TO_STOP);
  await lab.untilRunning("db", 1);
  await run("volume backup data");
  await run("exec db.1 touch /d/later");
  await run("run -d --stop-timeout 0 -v data:/d tsswarm/demo:1");
  const inUse = /on node m1: container \w+ uses volume data/;
  await fails("volume restore data --overwrite --stop --node w1", inUse);
  await run(await fails("volume restore data --overwrite --stop", inUse));
  assert.equal(await run("exec db.1 ls /d"), "later\nsaved\n");
});

test("no container starts during a restore, and the stopped task returns on the restored data", async () => {
  await run(`${await fails("volume restore data", /task db\.1 uses volume data/)} -d`);
  await eventually(() => existsSync(`${lab.scratch}/stopping`) || undefined);
  await fails(`${IN_VOLUME} true`, /volume data is being restored/);
  writeFileSync(`${lab.scratch}/go`, "");
  await run("volume restore --all");
  await lab.untilRunning("db", 1);
  assert.equal(await run("exec db.1 ls /d"), "saved\n");
  assert.equal(await run(`${IN_VOLUME} ls /d`), "saved\n");
});
