// A rollback changes no file under a standalone container, and does not wait for one forever.

import assert from "node:assert/strict";
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { LocalVolumes } from "../../../../agent/volume/local.ts";
import { applyChange } from "../../../../agent/volume/sent/change.ts";
import { settleHandler } from "../../../../agent/volume/sent/settle-job.ts";
import { systemClock } from "../../../../proto/base/clock.ts";
import { silentLogger as logger } from "../../../../proto/base/log.ts";
import { systemRandom as random } from "../../../../proto/base/random.ts";
import { FilesChange, MountedImage } from "../../../../proto/gen/specs.ts";
import { DIRECTORY_LABEL } from "../../../../proto/model/volume/directory.ts";

const { signal } = new AbortController();
const change = FilesChange.create({ atMs: 10 });

/** A volume that a standalone container uses until `exitsAtMs`. Time passes only while the job sleeps. */
async function used(t: TestContext, { exitsAtMs = Infinity, isChanged = true }) {
  const home = mkdtempSync("/dev/shm/settle-");
  t.after(() => rmSync(home, { recursive: true, force: true, maxRetries: 5 }));
  const seedOf = (version: string) => {
    mkdirSync(join(home, version, "files"), { recursive: true });
    writeFileSync(join(home, version, "files/code"), version);
    return { ...MountedImage.create({ subpath: "files" }), layers: [join(home, version)] };
  };
  const volumes = new LocalVolumes({ dir: join(home, "node"), clock: systemClock, random, logger });
  await volumes.open();
  const labels = { [DIRECTORY_LABEL]: "." };
  await volumes.create({ name: "site", driver: "", options: {}, labels, seed: seedOf("old") }, signal);
  const sent = { change, seed: seedOf("new"), blocker: undefined };
  if (isChanged) await volumes.withDirectory("site", (directory) => applyChange(directory, sent, signal), signal);
  const user = { containerId: "c1", task: "container c1", volumes: ["site"] };
  volumes.keep({ ...user, hasEnded: false });
  const code = (): string => readFileSync(join(volumes.dirOf("site"), "code"), "utf8");
  let nowMs = 0;
  const sleep = (ms: number): Promise<void> => {
    assert.equal(code(), "new");
    nowMs += ms;
    volumes.keep({ ...user, hasEnded: nowMs >= exitsAtMs });
    return Promise.resolve();
  };
  const handler = settleHandler({ clock: { ...systemClock, monotonicMs: () => nowMs, sleep }, volumes });
  const settle = (undo: boolean) =>
    handler.run({ job: { volume: "site", work: { $case: "settle", value: { change, undo } } }, signal } as never);
  return { code, settle, waitedMs: () => nowMs };
}

test("the undo waits until the container has exited", async (t) => {
  const { code, settle, waitedMs } = await used(t, { exitsAtMs: 5_000 });
  await settle(true);
  assert.deepEqual([code(), waitedMs()], ["old", 5_000]);
});

test("the undo fails after 30 seconds, names the container, and changes nothing", async (t) => {
  const { code, settle, waitedMs } = await used(t, {});
  await assert.rejects(settle(true), /volume site keeps the edits of \., because container c1 uses it/);
  assert.deepEqual([code(), waitedMs()], ["new", 30_000]);
});

test("the container holds up neither a success nor the undo of a change that was never applied", async (t) => {
  for (const isChanged of [true, false]) {
    const { code, settle, waitedMs } = await used(t, { isChanged });
    await settle(!isChanged);
    assert.deepEqual([code(), waitedMs()], [isChanged ? "new" : "old", 0]);
  }
});
