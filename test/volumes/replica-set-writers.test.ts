// The snapshots of a group show one instant while real containers write to its volumes.

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { mkdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, after, test } from "node:test";
import { setTimeout as delay } from "node:timers/promises";
import { defaultVolumePath } from "../../native/binaries.ts";
import { openCgroups } from "../../native/index.ts";
import { defined } from "../../proto/base/assert.ts";
import { errorText } from "../../proto/base/errors.ts";
import { Mount, Mount_Type } from "../../proto/gen/specs.ts";
import { NEVER, exec, openEngine } from "../container/support/engine.ts";
import { makeTestBed } from "../container/support/tiny-root.ts";
import { createHomes, memberOf, pullRound, receivedText, replicatorOf } from "./support/sets.ts";
import { SizedNode, sh } from "./support/sized.ts";

const bed = makeTestBed();
const { close, create, engine, volumes } = await openEngine(bed, "state");
const sized = await volumes.sized();

after(async () => {
  for (const record of volumes.named()) await sized.detach(volumes.stored(record), NEVER);
  close();
  await openCgroups().removeTree(bed.cgroupParent, NEVER);
  bed.remove();
});

async function runOn(t: TestContext, names: readonly string[], script: string) {
  const mounts = names.map((source) => Mount.create({ type: Mount_Type.VOLUME, source, target: `/${source}` }));
  const container = await create(script, { container: { mounts } });
  t.after(() => container.remove({ force: true, volumes: false }));
  await container.start();
  return container;
}

/** Counts the loans of the containers' freezers. */
async function replicate(t: TestContext, group: string[]) {
  await createHomes({ volumes }, group);
  const standby = await SizedNode.start(t);
  const lent: string[] = [];
  const peer = await replicatorOf({ volumes }, () =>
    engine.list().map((each) => ({ ...each, lendFreezer: () => (lent.push(each.id), each.lendFreezer()) })),
  );
  const round = () =>
    pullRound(
      standby,
      group.map((name) => memberOf(name, { group, peer })),
    );
  const lines = async (name: string): Promise<number> => (await receivedText(standby, name)).split("\n").length;
  return { lent, lines, round };
}

const counting = (first: string, second: string): string =>
  `while :; do echo >> /${first}/n; echo >> /${second}/n; busybox usleep 2000; done`;

test("a set has every write that came before one that it has, and exec, pause and stop work meanwhile", async (t) => {
  const { lent, lines, round } = await replicate(t, ["log", "table"]);
  const container = await runOn(t, ["log", "table"], counting("log", "table"));
  await exec(container, "sh", "-c", "until [ -e /table/n ]; do sleep 0.1; done");
  const check = async (): Promise<void> => {
    await round();
    assert.ok([0, 1].includes((await lines("log")) - (await lines("table"))));
  };
  for (let count = 0; count < 6; count++) await Promise.all([check(), exec(container, "true")]);
  assert.ok(lent.length > 0);
  assert.deepEqual([container.running()?.isPaused(), container.running()?.pauseCount()], [false, 0]);
  const loan = defined(await container.lendFreezer(), "the loan");
  const paused = container.pause();
  await delay(50);
  assert.equal(container.running()?.isPaused(), false);
  loan.release();
  await paused;
  assert.equal(await container.lendFreezer(), undefined);
  await check();
  assert.equal(container.running()?.isPaused(), true);
  await container.unpause();
  await Promise.all([check(), container.kill(9)]);
});

test("nothing is paused while only one volume is busy, and never the writer of the busiest", async (t) => {
  const { lent, round } = await replicate(t, ["db", "files"]);
  const busy =
    "while :; do busybox dd if=/dev/urandom of=/db/n bs=64k count=1 conv=notrunc 2>/dev/null; sleep 0.01; done";
  const db = await runOn(t, ["db"], busy);
  await exec(db, "sh", "-c", "until [ -s /db/n ]; do sleep 0.1; done");
  await round();
  await round();
  lent.length = 0;
  for (let count = 0; count < 3; count++) await round();
  assert.equal(lent.length, 0);
  const web = await runOn(t, ["files"], counting("files", "files"));
  for (let count = 0; count < 3; count++) await round();
  assert.deepEqual([...new Set(lent)], [web.id]);
});

test("a writer that cannot be paused fails the round instead of splitting the set", async (t) => {
  const { lines, round } = await replicate(t, ["one", "two"]);
  const [one, two] = ["one", "two"].map((name) => join(volumes.dirOf(name), "n"));
  const writer = spawn("sh", ["-c", `while :; do echo >> ${one}; echo >> ${two}; done`]);
  try {
    await delay(200);
    // A round succeeds if the writer happens to get no CPU meanwhile.
    let failures = 0;
    for (let count = 0; count < 12; count++) {
      const outcome = await round().catch(errorText);
      if (typeof outcome === "string") {
        assert.match(outcome, /volumes one, two at the same time/);
        failures += 1;
      } else assert.ok([0, 1].includes((await lines("one")) - (await lines("two"))));
    }
    assert.ok(failures > 0);
  } finally {
    await new Promise((exited) => writer.once("exit", exited).kill("SIGKILL"));
  }
  await round();
});

test("a pause ends by itself when the disk hangs and its daemon has died", async (t) => {
  await createHomes({ volumes }, ["hung"]);
  const running = defined((await runOn(t, ["hung"], "exec sleep 600")).running(), "the container");
  const pool = defined(sized.attached(volumes.copies.find("hung")), "the pool");
  const to = join(pool.root, "tmp", "snapshot");
  mkdirSync(to);
  sh(`fsfreeze --freeze ${pool.root}`);
  try {
    const args = ["paused", "1000", running.thawControl().file, "--", "take", pool.live, to];
    const daemon = spawn("sh", ["-c", '"$@"; :', "sh", defaultVolumePath(), ...args]);
    while (!running.isPaused()) await delay(5, undefined, { signal: t.signal });
    daemon.kill("SIGKILL");
    daemon.stdout.destroy();
    await delay(200);
    assert.equal(running.isPaused(), true);
    await delay(2_000);
    assert.equal(running.isPaused(), false, readFileSync(running.thawControl().file, "utf8"));
  } finally {
    sh(`fsfreeze --unfreeze ${pool.root}`);
  }
});
